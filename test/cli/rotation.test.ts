import { cp, mkdir, readdir, readFile, rm, utimes, writeFile } from 'node:fs/promises'
import { basename } from 'node:path'
import { expect, test } from 'vitest'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { rotate } from '../../src/features/backup/server/rotation.ts'
import { whileLocked } from '../../src/features/backup/server/unfinished-backups.ts'
import type { Server } from '../../src/index.ts'
import type { BackupManifest } from '../../src/server/backup/backup.ts'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { freePort } from '../support/free-port.ts'
import { runningNode } from '../server/running.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

const onDisk = (data = scratchDir(), port = 0) =>
  runningNode({ id: 'office', memory: false, data, port })

async function backUp({ url }: Pick<Server, 'url'>, parent: string, keep = '2') {
  const { code, stdout, stderr } = await run(['backup', parent, '--keep', keep, '--url', url])
  const { dir = '' } = JSON.parse(stdout || '{}') as { dir?: string }
  return { code, stderr, name: basename(dir) }
}

test('--keep removes the oldest of its own backups, and nothing else', async () => {
  const [node, parent] = [await onDisk(), scratchDir()]
  await node.backupTo(`${parent}/monday`)
  const unfinished = 'skerry-2020-01-01T000000.000Z'
  await mkdir(`${parent}/${unfinished}`)
  const names: string[] = []
  const own = ['notes.txt', 'tokens.json', 'tokens.json.age']
  for (let night = 0; night < 4; night++) {
    names.push((await backUp(node, parent)).name)
    if (night === 0)
      for (const file of own) await writeFile(`${parent}/${names[0]}/${file}`, 'mine')
  }
  expect(await readdir(parent)).toEqual(['monday', unfinished, names[0], names[2], names[3]])
  expect(await readdir(`${parent}/${names[0]}`)).toEqual(own)
  expect(await restoreBackup(`${parent}/${names[3]}`, scratchDir())).toMatchObject({
    manifest: { node: 'office' },
  })
})

test('the files of the Finder and of Explorer keep no old backup, and hinder no backup or restore', async () => {
  const [node, parent, target, data] = [await onDisk(), scratchDir(), scratchDir(), scratchDir()]
  const { name: old } = await backUp(node, parent, '1')
  for (const folder of [`${parent}/${old}`, target, data])
    for (const file of ['.DS_Store', '._.DS_Store', 'Thumbs.db', 'desktop.ini'])
      await writeFile(`${folder}/${file}`, '')
  const { name } = await backUp(node, parent, '1')
  expect(await readdir(parent)).toEqual([name])
  await node.backupTo(target)
  expect(await restoreBackup(target, data)).toMatchObject({ manifest: { node: 'office' } })
})

test('backups from before a restore are kept and listed', async () => {
  const [node, parent, data] = [await onDisk(), scratchDir(), scratchDir()]
  const { name: before } = await backUp(node, parent, '1')
  await node.close()
  await restoreBackup(`${parent}/${before}`, data)
  const restored = await onDisk(data)
  await backUp(restored, parent, '1')
  const { name, stderr } = await backUp(restored, parent, '1')
  expect(await readdir(parent)).toEqual([before, name])
  expect(stderr).toContain(`from before a restore, up to ${before}`)
})

test('no old backup is removed while the node reports that it started with an empty data directory', async () => {
  const [port, parent] = [await freePort(), scratchDir()]
  const first = await onDisk(scratchDir(), port)
  await first.state.set('prices/tea', 1)
  const shop = await runningNode({ leader: first.url })
  await expect.poll(() => shop.state.get('prices/tea')).toBeTruthy()
  await first.close()
  const empty = await onDisk(scratchDir(), port)
  await expect.poll(() => empty.status().sync.beganEmpty).toBeDefined()
  await backUp(empty, parent, '1')
  expect((await backUp(empty, parent, '1')).stderr).toContain(
    'the node started with an empty data directory',
  )
  expect(await readdir(parent)).toHaveLength(2)
  await run(['recover', '--done', '--url', empty.url])
  const { name } = await backUp(empty, parent, '1')
  expect(await readdir(parent)).toEqual([name])
})

test('none is removed if the new backup fails or names damage, nor one with a later date', async () => {
  const [node, parent] = [await onDisk(), scratchDir()]
  const { name } = await backUp(node, parent, '1')
  expect((await backUp({ url: '127.0.0.1:1' }, parent, '1')).code).toBe(1)
  expect((await backUp(node, parent, '0')).code).toBe(2)
  expect(await readdir(parent)).toEqual([name])
  const whole = JSON.parse(
    await readFile(`${parent}/${name}/backup.json`, 'utf8'),
  ) as BackupManifest
  const early = 'skerry-2001-01-01T000000.000Z'
  await node.backupTo(`${parent}/${early}`)
  const removedBy = async (faults: object, made = name) =>
    (await rotate(parent, { name: made, manifest: { ...whole, ...faults } }, 1)).removed
  expect(await removedBy({ node: 'another' })).toEqual([])
  expect(await removedBy({ damaged: ['prices/tea'] })).toEqual([])
  expect(await removedBy({ faultyFiles: [{ file: 'ab' }] })).toEqual([])
  expect(await Promise.all([removedBy({}, early), removedBy({})])).toEqual([[], [early]])
  expect(await readdir(parent)).toEqual([name])
})

test('none is removed for a backup of a stopped node that has lost records, or one for 0.1.0', async () => {
  const [data, parent] = [scratchDir(), scratchDir()]
  const node = await onDisk(data)
  const { name } = await backUp(node, parent, '1')
  await node.close()
  const command = ['backup', parent, '--keep', '1', '--data', data]
  const database = openDatabase(`${data}/data.sqlite`)
  database.exec("INSERT INTO losses VALUES ('the database has gaps', 1)")
  database.close()
  for (let night = 0; night < 2; night++)
    expect((await run(command)).stderr).toContain('Older backups stay')
  expect(await readdir(parent)).toContain(name)
})

test('--keep removes the folder of an interrupted run, and lists those that may be anything else', async () => {
  const [node, parent] = [await onDisk(), scratchDir()]
  const names = [1, 2, 3, 4, 5].map((day) => `skerry-2020-01-0${day}T000000.000Z`)
  const [interrupted, running, recent, unmarked, withNotes] = names.map(
    (name) => `${parent}/${name}`,
  )
  await whileLocked(running!, async () => {
    await writeFile(`${running}/records.msgpack.gz`, 'half')
    // A copy is what a killed run leaves: the same files, and no lock.
    for (const copy of [interrupted, recent, unmarked, withNotes])
      await cp(running!, copy!, { recursive: true })
    await rm(`${unmarked}/data.lock`)
    await writeFile(`${withNotes}/notes.txt`, 'mine')
    for (const folder of [interrupted, running, unmarked, withNotes])
      for (const file of await readdir(folder!)) await utimes(`${folder}/${file}`, 0, 0)
    await writeFile(`${interrupted}/.DS_Store`, '')

    const { code, name, stderr } = await backUp(node, parent)
    expect([code, await readdir(parent)]).toEqual([0, [...names.slice(1), name]])
    expect(stderr).toContain(`: ${names.slice(1).join(', ')}.`)
    expect(await readdir(`${parent}/${name}`)).toEqual(['backup.json', 'records.msgpack.gz'])
  })
})
