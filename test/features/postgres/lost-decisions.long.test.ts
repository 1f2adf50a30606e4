import { expect, onTestFinished, test } from 'vitest'
import { runAction } from '../../../src/client.ts'
import type { Server } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { KEPT, sell } from '../../server/devices/recovery/billing.ts'
import { answerOf, dataOf, ready, serverOn } from './nodes.ts'
import { copyStore, newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

const options = { actions: { 'sell/*': sell } }

const sellByRest = (node: Server, seat: string) =>
  answerOf(node, 'sell/*', JSON.stringify({ seat, ticket: seat }))

/** Two servers of one store, and a device that has sold a seat. */
async function opened(url: string) {
  const name = newName()
  const first = await serverOn(url, { name }, options)
  const second = await serverOn(url, { name }, options)
  await first.state.set('totals/all', { sold: 0 })
  const client = await tablet({ keep: KEPT }).visit(first)
  const sellByDevice = (seat: string) => runAction(client, 'sell/*', sell, { seat, ticket: seat })
  await sellByDevice('a')
  return { name, first, second, client, sellByDevice }
}

/** Puts a copy in place of the store, and waits until its servers have begun a new epoch. */
async function goBack(backup: string, name: string, ...servers: Server[]): Promise<void> {
  const { epoch } = servers[0]!.store
  await copyStore(postgres.url, backup, name)
  for (const { store } of servers) await expect.poll(() => store.epoch).not.toBe(epoch)
  await ready(...servers)
}

test('a server whose copy has lost decisions pauses all servers, without any device', async () => {
  const { name, first, second, client } = await opened(postgres.url)
  await client.close()
  const backup = newName()
  await copyStore(postgres.url, name, backup)
  expect(await sellByRest(first, 'b')).toBe('200')
  await goBack(backup, name, first, second)
  for (const server of [first, second])
    await expect.poll(() => sellByRest(server, 'b')).toContain('SKERRY_ACTIONS_PAUSED')
  const resume = (...flags: string[]) => run(['recover', '--resume', ...flags, '--url', second.url])
  expect((await resume()).stderr).toContain('At least 1 lost call')
  expect(await resume('--force')).toMatchObject({ code: 0 })
  await expect.poll(() => sellByRest(first, 'c')).toBe('200')
})

test('a call that the database has lost returns by its seal', async () => {
  const { name, first, client, sellByDevice, second } = await opened(postgres.url)
  await second.close()
  const backup = newName()
  await copyStore(postgres.url, name, backup)
  await sellByDevice('b')
  await goBack(backup, name, first)
  await expect.poll(() => client.sync.state.online && client.sync.state.setAside).toBeGreaterThan(0)
  const ask = (...flags: string[]) => run(['recover', ...flags, '--url', first.url])
  await expect.poll(() => ask('--devices', '--wait')).toMatchObject({ code: 0 })
  expect(await ask('--resume')).toMatchObject({ code: 0 })
  expect(await dataOf(first, 'totals/*')).toEqual({ 'totals/all': { sold: 2 } })
  expect(await dataOf(first, 'bills/*')).toMatchObject({
    'bills/1': { seat: 'a' },
    'bills/2': { seat: 'b' },
  })
})

test('a database that loses only plain writes pauses nothing', async () => {
  const { name, first, second, client, sellByDevice } = await opened(postgres.url)
  await second.close()
  const backup = newName()
  await copyStore(postgres.url, name, backup)
  await client.set('seats/by-hand', { seat: 'by-hand' })
  await goBack(backup, name, first)
  await expect.poll(() => client.sync.state).toMatchObject({ setAside: 1, online: true })
  await sellByDevice('b')
  await expect.poll(() => sellByRest(first, 'c')).toBe('200')
})

test('a failover that loses no decision pauses nothing', async () => {
  const replica = await postgres.server.replica()
  onTestFinished(() => replica.stop())
  const url = postgres.server.url.replace('@', `@127.0.0.1:${replica.port},`)
  const { first, second, client, sellByDevice } = await opened(url)
  expect(await sellByRest(second, 'b')).toBe('200')
  await postgres.server.handOverTo(replica)
  await expect.poll(() => sellByRest(first, 'c')).toBe('200')
  await expect.poll(() => sellByRest(second, 'd')).toBe('200')
  await sellByDevice('e')
  await client.sync.caughtUp()
  expect(client.sync.state).toMatchObject({ setAside: 0, pending: 0, refused: [] })
  expect(await dataOf(second, 'totals/*')).toEqual({ 'totals/all': { sold: 5 } })
})
