import { readdirSync } from 'node:fs'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { FolderVolume } from '../../../src/store/folder-volume.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected } from '../../client/connected.ts'
import { runningNode } from '../../server/running.ts'
import { serverOn } from '../postgres/nodes.ts'
import { newName, withPostgres } from '../postgres/scene.ts'
import { arrives, hashOfBlob, onDisk, outcome, PATIENT, photo, stored } from './scene.ts'
import { expectFlatReferences, officeOptions } from './shared.ts'

describe('on PostgreSQL', () => {
  const postgres = withPostgres()

  test('files move in, are shared by all servers, and move out by a backup', PATIENT, async () => {
    const [name, data, dir] = [newName(), scratchDir(), scratchDir()]
    const before = await onDisk({ data })
    const [old, empty] = [await stored(before, 'old', 600_000), await stored(before, 'empty', 0)]
    await before.close()
    const top = await runningNode()
    const first = await serverOn(postgres.url, { name, data }, { leader: top.url })
    const second = await serverOn(postgres.url, { name }, { leader: top.url })
    expect(readdirSync(`${data}/files`)).toEqual([])
    const client = connected(second.url)
    expect(await hashOfBlob(await client.files.get('old', old))).toBe(old.$file)

    // The first server runs the links, also for what the second takes and wants.
    const file = await client.files.put(photo(50_000).blob)
    await first.state.set('new', { file })
    await arrives(top, 'new', file)
    await arrives(second, 'far', await stored(top, 'far'))
    await expect.poll(() => second.status().fileTransfers).toMatchObject({ unsent: 0, awaited: 0 })

    await second.backupTo(`${dir}/backup`)
    await restoreBackup(`${dir}/backup`, `${dir}/data`)
    const after = await onDisk({ data: `${dir}/data` })
    for (const [path, each] of Object.entries({ old, empty, new: file }))
      expect(await outcome(after, path, each)).toBe('whole')
  })

  test('a reference costs the same, however many entries share its file', PATIENT, async () => {
    const node = await serverOn(postgres.url, { name: newName() }, await officeOptions())
    await expectFlatReferences(node, 40, 400)
  })

  test('SQL and a backup have a file that another server has just accepted', PATIENT, async () => {
    const [name, dir] = [newName(), scratchDir()]
    const first = await serverOn(postgres.url, { name })
    const second = await serverOn(postgres.url, { name, data: scratchDir() })
    const file = await stored(first, 'a')
    await second.backupTo(`${dir}/backup`)
    await first.state.set('b', 1)
    expect(await second.sql('select path from entries')).toHaveLength(2)
    await restoreBackup(`${dir}/backup`, `${dir}/data`)
    expect(await outcome(await onDisk({ data: `${dir}/data` }), 'a', file)).toBe('whole')
  })
})

test('a backup has the file of each of its entries, though more arrive meanwhile', async () => {
  const [node, dir] = [await onDisk(), scratchDir()]
  const early = await stored(node, 'early')
  const list = vi.spyOn(FolderVolume.prototype, 'list')
  onTestFinished(() => list.mockRestore())
  list.mockImplementationOnce(async function* (this: FolderVolume) {
    yield* this.list()
    await stored(node, 'late')
  })
  await node.backupTo(`${dir}/backup`)
  await restoreBackup(`${dir}/backup`, `${dir}/data`)
  const after = await onDisk({ data: `${dir}/data` })
  expect([await node.state.keys(), await after.state.keys()]).toEqual([
    ['early', 'late'],
    ['early'],
  ])
  expect(await outcome(after, 'early', early)).toBe('whole')
})
