import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createServer } from '../../src/index.ts'
import { restingBackup, writeBackup } from '../../src/server/backup/backup.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { PAGE_BYTES } from '../../src/store/sqlite/schema.ts'
import { skerryError } from '../../src/core/errors.ts'
import type { Server } from '../../src/server/server.ts'
import { directory } from '../server/directory.ts'
import { databaseIn, distinctText, edit, flipBits, sortLog } from './files.ts'

/** A data directory with ten entries, of which the disk has damaged some; the leader has them all. */
async function damaged(paths: readonly number[], leader?: Server): Promise<string> {
  const data = join(await directory(), 'data')
  const node = await createServer({ data, port: 0, ...(leader && { leader: leader.url }) })
  await node.listen()
  for (let at = 0; at < 10; at++) await node.state.set(`größen/${at}`, distinctText(at))
  if (leader) await expect.poll(async () => (await leader.state.list('größen/*')).length).toBe(10)
  await node.close()
  await sortLog(data)
  for (const at of paths) expect(await flipBits(data, distinctText(at))).toBe(1)
  return data
}

async function served(data: string): Promise<Server> {
  const node = await createServer({ data, port: 0 })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

const DAMAGED = { code: 'SKERRY_ENTRY_DAMAGED' }

test('a damaged entry can be written and deleted, and whatever depends on what it held is refused', async () => {
  const node = await served(await damaged([1, 2, 3]))
  const { state } = node
  await expect(state.patch('größen/1', { more: 1 })).rejects.toMatchObject(DAMAGED)
  await expect(state.set('größen/1', 'new', { ifNoneMatch: '*' })).rejects.toMatchObject(DAMAGED)
  await expect(state.delete('größen/1', { ifMatch: '*' })).rejects.toMatchObject(DAMAGED)
  await state.set('größen/1', 'new')
  expect((await state.get('größen/1'))?.data).toBe('new')
  await state.delete('größen/2')
  expect(await state.get('größen/2')).toBeNull()
  await expect(state.get('größen/3')).rejects.toMatchObject(DAMAGED)
  expect(node.status().damaged).toEqual(['größen/3'])
})

test('a delete of a damaged entry reaches the peer that still has it', async () => {
  const leader = await served(join(await directory(), 'leader'))
  const data = await damaged([4], leader)
  const first = await createServer({ data, port: 0, leader: leader.url })
  await first.listen()
  await first.state.delete('größen/4')
  await expect.poll(async () => (await leader.state.list('größen/*')).length).toBe(9)
  expect(await leader.state.get('größen/4')).toBeNull()
  await first.close()
})

test('backup and export say which entries are missing because they are damaged', async () => {
  const data = await damaged([5, 9])
  const backup = join(await directory(), 'backup')
  const manifest = await writeBackup(backup, restingBackup(data))
  expect(manifest.damaged).toEqual(['größen/5', 'größen/9'])
  expect(JSON.parse(await readFile(join(backup, 'backup.json'), 'utf8'))).toMatchObject({
    damaged: ['größen/5', 'größen/9'],
  })
  const restored = join(await directory(), 'restored')
  await restoreBackup(backup, restored)
  expect(await (await served(restored)).state.list('größen/*')).toHaveLength(8)

  const { url } = await served(data)
  const exported = await fetch(`${url}/_skerry/export?key=${encodeURIComponent('größen/*')}`)
  expect(exported.headers.get('x-skerry-damaged')).toBe('2')
  expect((await exported.text()).trim().split('\n')).toHaveLength(8)
})

test('a node whose start meets a damaged page starts with the other rows, and reports the loss', async () => {
  const data = await damaged([])
  await edit(databaseIn(data), (bytes) => {
    // Each start reads the store's identity.
    const page = Math.floor(bytes.indexOf('midentity') / PAGE_BYTES)
    return bytes.fill(0xff, page * PAGE_BYTES, (page + 1) * PAGE_BYTES)
  })
  const node = await served(data)
  expect([(await node.state.list('größen/*')).length, node.status().lostWrites]).toEqual([
    10,
    expect.any(String),
  ])
})

test('listen tries once more if a feature meets damage', async () => {
  const node = await createServer({ memory: true, port: 0, nodesKey: 'nodes/*' })
  onTestFinished(() => node.close())
  const list = vi
    .spyOn(node.store, 'list')
    .mockRejectedValueOnce(skerryError('STORE_UNREADABLE', 'malformed'))
  await node.listen()
  expect(list.mock.calls).toEqual([['nodes/*'], ['nodes/*']])
})
