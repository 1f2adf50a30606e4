import { hash } from 'node:crypto'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { generateKey } from '../../../src/events.ts'
import type { Server, TaskTry } from '../../../src/index.ts'
import type { Reads } from '../../../src/core/reads.ts'
import { scratchDir } from '../../cli/command.ts'
import { account, bearer, tokenFileWith, tokenOf } from '../users/fleet.ts'
import { accept, receiver } from '../webhooks/receiver.ts'
import { restoreFrom } from './continuous.ts'
import { BILLING, startWaiting } from './held-bucket.ts'
import { ORDER, openSocket } from './waiting-outputs-scene.ts'

function openClient({ url }: Server) {
  const client = connect(url)
  onTestFinished(async () => void (await client.close()))
  return client
}

async function createReceiver() {
  const books = await receiver()
  const { promise, resolve } = Promise.withResolvers<void>()
  books.respond = (response) => [accept(response), resolve()]
  return { ...books.hook, arrival: promise }
}

test('health, status, metrics and the cluster answer while the bucket does not', async () => {
  const { bucket, node, request, decide } = await startWaiting({ ...BILLING, cluster: {} })
  bucket.hold()
  await decide()
  for (const path of ['healthz', 'readyz', '_skerry/status', 'metrics', '_skerry/cluster'])
    expect((await request(path)).status, path).toBe(200)
  expect(node.findings()).toBe('')
})

test("a client's watch and answers wait, and keep their order", async () => {
  const { bucket, server, expectHeld } = await startWaiting()
  const client = openClient(server)
  const seen: string[] = []
  client.watch('a/*', (list) => seen.push(`${list.length} invoices`))
  await expect.poll(() => seen.splice(0)).toEqual(['0 invoices'])
  bucket.hold()
  const call = client.push('bill/*', ORDER).then(() => seen.push('answer'))
  await expectHeld(Promise.race([call, expect.poll(() => seen.length).toBeGreaterThan(0)]))
  await call
  expect(seen).toEqual(['1 invoices', 'answer'])
})

test('a held greeting has the time at which it leaves', async () => {
  const { bucket, node, server, decide, expectPending } = await startWaiting()
  bucket.hold()
  await decide()
  const { socket, next } = openSocket(server, '_skerry/live?protocol=2')
  const greeting = next()
  await once(socket, 'open')
  await expectPending(greeting)
  node.clock.skip(1000)
  const releasedAt = server.store.time()
  bucket.release()
  const [, time] = /"time":(\d+)/.exec(await greeting)!
  expect(BigInt(time!)).toBeGreaterThanOrEqual(releasedAt)
})

test('a webhook waits for the decision that it reports', async () => {
  const { arrival, ...hook } = await createReceiver()
  const { bucket, decide, expectHeld } = await startWaiting({ ...BILLING, webhooks: { hook } })
  bucket.hold()
  await decide()
  await expectHeld(arrival)
})

test('a consumer with a URL waits for an earlier decision', async () => {
  const { arrival, url, secretFile } = await createReceiver()
  const consumers = { books: { url, secretFile } }
  const tasks = { 'a/*': { effect() {} } }
  const { bucket, server, expectHeld } = await startWaiting({ tasks, consumers })
  await server.joined()
  bucket.hold()
  // Nobody waits for this write, so only the consumer can ask for a segment.
  await server.store.write([{ path: 'a/1', decide: () => '{"dueAt":null}' }])
  await server.events.put(generateKey(), ORDER)
  await expectHeld(arrival)
})

test('SQL waits for a decision that it shows', async () => {
  const { bucket, server } = await startWaiting({ tasks: { 'a/*': { effect() {} } } })
  // Nobody waits for this write, so only the query can ask for a segment.
  await server.store.write([{ path: 'a/1', decide: () => '{"dueAt":null}' }])
  const before = bucket.segmentCount
  expect(await server.sql("select path from entries where path = 'a/1'")).toHaveLength(1)
  expect(bucket.segmentCount).toBe(before + 1)
})

test('an effect waits for its try, and a read in it for plain writes', async () => {
  const begun = Promise.withResolvers<Reads>()
  const ended = Promise.withResolvers<void>()
  const effect = (read: Reads, _data: unknown, _task: TaskTry) => {
    begun.resolve(read)
    return ended.promise
  }
  const { bucket, server, post, expectHeld } = await startWaiting({
    tasks: { 'charges/*': { effect } },
  })
  onTestFinished(() => ended.resolve())
  bucket.hold()
  void post('charges/1', { dueAt: 0 })
  await expect
    .poll(async () => (await server.store.read('charges/1'))?.data ?? '')
    .toContain('"tries":1')
  const read = await expectHeld(begun.promise)

  bucket.hold()
  await server.state.set('address', 'Oslo')
  expect((await expectHeld(read.get('address')))!.data).toBe('Oslo')
})

test('the cancel of a task is a decision', async () => {
  const { bucket, server, expectHeld } = await startWaiting({
    tasks: { 'charges/*': { effect() {} } },
  })
  await server.state.set('charges/1', { dueAt: Date.now() + 86_400_000 })
  bucket.hold()
  await expectHeld(server.state.delete('charges/1'))
})

test('the upload of a file that a decision has named waits for that file', async () => {
  const { bucket, post, request, expectHeld } = await startWaiting()
  const body = 'a late photo'
  const photo = { $file: hash('sha256', body), size: body.length, type: 'image/png' }
  expect((await post('bill/*', { photo })).status).toBe(200)
  bucket.hold(/^put files/)
  const upload = request('_skerry/files', { method: 'POST', body })
  expect((await expectHeld(upload)).status).toBe(200)
})

test("under 'all', a restore has each change of users that the node has shown", async () => {
  const boss = { name: 'boss', token: tokenOf('boss'), roles: ['operator'] }
  const { path: tokenFile, change } = await tokenFileWith({ tokens: [boss], people: [] })
  const { bucket, node, request, expectHeld } = await startWaiting(
    { tokenFile, managePeople: true },
    { wait: 'all' },
  )
  const headers = bearer(boss.token)
  const restoreUsers = async () => {
    const file = `${scratchDir()}/tokens.json`
    await restoreFrom(node.to, ['--token-file', file])
    return readFile(file, 'utf8')
  }
  const listUsers = async () => (await request('_skerry/people', { headers })).text()
  await listUsers()

  await change({ people: [await account('ada')] })
  await expect.poll(() => (node.clock.skip(500), listUsers())).toContain('ada')
  expect(await restoreUsers()).toContain('"ada"')

  bucket.hold()
  const body = JSON.stringify({ name: 'bob', roles: ['reader'] })
  await expectHeld(request('_skerry/people', { method: 'POST', headers, body }))
  expect(await restoreUsers()).toContain('"bob"')
})
