import { readFileSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { restingBackup, writeBackup } from '../../src/server/backup/backup.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { directory } from '../server/directory.ts'

// The steps of docs/operate/runbook.md, one test a part. Those for a disk that is full or fails are in disk.test.ts.

async function served(options: ServerOptions): Promise<Server> {
  const node = await createServer({ port: 0, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

const listed = async ({ state }: Server) => (await state.list('stock/*')).map(({ path }) => path)

/** A leader and a node, each on a disk, with an entry that either of them wrote. */
async function fleet() {
  const root = await directory()
  const [north, south] = [join(root, 'north'), join(root, 'south')]
  const leader = await served({ id: 'north', data: north })
  const node = await served({ id: 'south', data: south, leader: leader.url })
  await leader.state.set('stock/1', 'of the leader')
  await node.state.set('stock/2', 'of the node')
  for (const each of [leader, node]) await complete(each)
  return { root, north, south, leader, node }
}

async function complete(node: Server, count = 2): Promise<void> {
  await expect.poll(async () => (await listed(node)).length).toBe(count)
}

function partsOf(name: string): string[] {
  const page = readFileSync(new URL(`../../docs/operate/${name}.md`, import.meta.url), 'utf8')
  return Array.from(page.matchAll(/^## (.*)$/gm), ([, title]) => title!)
}

test('each part of the runbook is rehearsed', () => {
  expect(partsOf('runbook')).toEqual([
    // The table of findings is tried in test/features/status.
    'Findings',
    'The disk is full',
    'The disk fails',
    'Data on the disk is damaged',
    'A mistaken delete or import',
  ])
  expect(partsOf('fleet-restore')).toEqual([
    "A shop's node is lost",
    'The leader is lost',
    'Restore a backup',
    // These parts are tried in test/cli/recover.test.ts and test/cli/restore-evicted.long.test.ts.
    'Recover pulled entries',
    'Evicted entries are missing',
  ])
})

test('Data on the disk is damaged: a node that does not start is back once its directory is moved away', async () => {
  const { south, leader, node } = await fleet()
  await node.close()
  await rm(join(south, 'data.sqlite'))
  const options = { id: 'south', data: south, leader: leader.url }
  await expect(createServer(options)).rejects.toMatchObject({ code: 'SKERRY_DATA_DIR_DAMAGED' })
  await rename(south, `${south}.damaged`)
  await complete(await served(options))
})

test("A shop's node is lost: with its id and an empty directory it fetches all that its leader has", async () => {
  const { root, leader, node } = await fleet()
  await node.close()
  const again = await served({ id: 'south', data: join(root, 'new'), leader: leader.url })
  await complete(again)
  await complete(leader)
})

test('The leader is lost: a new one at its address gets what the nodes have', async () => {
  const { root, leader, node } = await fleet()
  const port = Number(new URL(leader.url).port)
  await leader.close()
  await node.state.set('stock/3', 'written meanwhile')
  await complete(await served({ id: 'north', data: join(root, 'new'), port }), 3)
  await complete(node, 3)
})

test('A mistaken delete or import: entries that are imported from a spare node return on all nodes', async () => {
  const { root, leader, node } = await fleet()
  const [backup, spare, file] = [
    join(root, 'backup'),
    join(root, 'spare'),
    join(root, 'old.ndjson'),
  ]
  const succeeds = async (...args: string[]) => expect(await run(args)).toMatchObject({ code: 0 })
  await succeeds('backup', backup, '--url', leader.url)
  await leader.state.delete('stock/*')
  await complete(node, 0)
  await succeeds('restore', backup, '--data', spare)
  await succeeds('export', file, '--key', 'stock/*', '--url', (await served({ data: spare })).url)
  await succeeds('import', file, '--into', 'stock/*', '--url', leader.url)
  await complete(node)
  expect((await node.state.get('stock/1'))?.data).toBe('of the leader')
  expect((await node.state.get('stock/2'))?.data).toBe('of the node')
})

test('Restoring a backup: the node is brought up to date, and takes nothing from its peers', async () => {
  const { root, south, leader, node } = await fleet()
  await node.close()
  const backup = join(root, 'backup')
  await writeBackup(backup, restingBackup(south))
  await leader.state.set('stock/3', 'written since')
  const data = join(root, 'restored')
  await restoreBackup(backup, data)
  await complete(await served({ data, leader: leader.url }), 3)
  await complete(leader, 3)
})
