import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { releasedBuild } from '../../released/builds.ts'
import { listening } from '../../released/stored.ts'
import { serverOn, started } from '../postgres/nodes.ts'
import { newName, withPostgres } from '../postgres/scene.ts'
import { backfilled, migrations, stopAt } from './scene.ts'

describe('on PostgreSQL', () => {
  const postgres = withPostgres()

  test('a server migrates the writes of one without the option, also those made while it was stopped', async () => {
    const name = newName()
    const old = await serverOn(postgres.url, { name })
    const start = () => serverOn(postgres.url, { name }, { migrations })
    const first = await start()
    await backfilled(first)
    await old.state.set('stops/1', { done: false })
    await expect.poll(() => stopAt(old)).toMatchObject({ status: 'open' })
    await first.close()
    await old.state.patch('stops/1', { done: true })
    const { seq } = old.store
    for (const server of await Promise.all([start(), start()])) {
      await backfilled(server)
      expect(server.status().fleet[0]!.findings!.map(({ kind }) => kind)).not.toContain('migration')
    }
    expect(await stopAt(old)).toMatchObject({ status: 'delivered' })
    expect(old.store.seq, 'only one of two backfills writes').toBe(seq + 1)
  })
})

test('a leader that is restored to before its migration recovers the later edits from a follower', async () => {
  const [data, restored, backup] = [scratchDir(), scratchDir(), join(scratchDir(), 'backup')]
  const follower = { id: 'shop', data: scratchDir(), pullKey: ['stops/*'], migrations }
  let office = await started({ id: 'office', data })
  for (const id of [1, 2]) await office.state.set(`stops/${id}`, { done: false })
  await office.backupTo(backup)
  await office.close()
  office = await started({ data, migrations })
  await backfilled(office)
  await office.state.patch('stops/1', { status: 'delivered' })
  const shop = await started({ ...follower, leader: office.url })
  await expect.poll(() => shop.state.list('stops/*')).toHaveLength(2)
  await Promise.all([shop.close(), office.close()])

  await restoreBackup(backup, restored)
  office = await started({ data: restored, migrations })
  await started({ ...follower, leader: office.url })
  const skerry = (...args: string[]) => run([...args, '--url', office.url])
  await expect.poll(() => skerry('recover', '--from', 'shop')).toMatchObject({ code: 0 })
  expect(await stopAt(office)).toMatchObject({ done: true, status: 'delivered' })
  await expect.poll(() => skerry('status', '--check')).toMatchObject({ code: 0 })
})

test('the files of a renamed list reach the leader from a shop without the migration', async () => {
  const steps = [{ from: 'photos', to: 'proofs', retired: true }]
  const office = await started({ data: scratchDir(), migrations: { 'stops/*': steps } })
  const shop = await started({ data: scratchDir(), leader: office.url, pushKey: ['stops/*'] })
  const app = connected(shop.url)
  const file = await app.files.put(new Blob(['signed']))
  await app.set('stops/1', { photos: [file] })
  await expect.poll(() => stopAt(office)).toEqual({ proofs: [file] })
  await expect.poll(() => shop.status().fleet[0]!.onlyHere).toEqual([])
  await shop.close()
  expect(await (await connected(office.url).files.get('stops/1', file)).text()).toBe('signed')
})

test('a node of 0.9.0 keeps the value that a patch has kept, and has the same checksums of arrays', async () => {
  const { createServer } = await releasedBuild('c1dcbf44')
  const old = await listening(createServer({ memory: true, port: 0, migrations }))
  const node = await started({ memory: true, leader: old.url, migrations })
  await old.state.set('stops/1', { status: 'failed', address: ['Quay'] })
  await expect.poll(() => stopAt(node)).toBeDefined()
  await node.state.set('stops/1', { ...(await stopAt(node)), address: ['Hill'] })
  await node.state.patch('stops/1', { note: 1, done: false })
  await expect
    .poll(() => stopAt(old))
    .toMatchObject({ note: 1, status: 'failed', place: { street: ['Hill'] } })
})

test('a step that renames a counter is urgent before an addition fails, also after a restart', async () => {
  const data = scratchDir()
  let node = await started({ data })
  await node.state.set('stops/1', { left: 1 })
  await node.state.add('stops/1', { left: 2 })
  for (let start = 0; start < 2; start++) {
    await node.close()
    node = await started({
      data,
      migrations: { 'stops/*': [{ from: 'left', to: 'stock', default: 0 }] },
    })
    await expect
      .poll(() => node.status().fleet[0]!.findings!.find(({ kind }) => kind === 'migration'))
      .toMatchObject({ urgency: 'now', paths: ['stops/1'] })
  }
})
