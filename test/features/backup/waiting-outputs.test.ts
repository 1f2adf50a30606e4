import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { generateKey } from '../../../src/events.ts'
import { createServer, type Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { restoreFrom } from './continuous.ts'
import { BILLING, HeldBucket, startWaiting } from './held-bucket.ts'
import { ORDER, openSocket } from './waiting-outputs-scene.ts'

// Each kind of output, beside a bucket that holds a segment back.

test('a restore has a call as soon as that is answered', async () => {
  const { bucket, node, decide, expectHeld } = await startWaiting()
  bucket.hold()
  const { answer } = await decide(ORDER)
  expect(await (await expectHeld(answer)).json()).toMatchObject({ result: 1 })
  expect(await (await restoreFrom(node.to)).read('a/1')).toEqual(ORDER)
})

test.for([
  ['a/1', 200],
  ['a/*', 200],
  ['a/2', 404],
  ['a//', 400],
  ['_skerry/export', 200],
  ['_skerry/backup', 200],
  ['_skerry/history/a/1', 200],
  ['_skerry/feed/a/*', 200],
] as const)('GET %s waits for an earlier decision', async ([path, status]) => {
  const { bucket, request, decide, expectHeld } = await startWaiting()
  bucket.hold()
  await decide(ORDER)
  const response = await expectHeld(request(path))
  await response.arrayBuffer()
  expect(response.status).toBe(status)
})

test("a stream of the app's own route waits for a decision after its first chunk", async () => {
  const bucket = new HeldBucket()
  const backup = { to: scratchDir(), within: '30m' }
  const server = await createServer({ ...BILLING, port: 0, data: scratchDir(), backup })
  onTestFinished(() => server.close())
  const stream = new PassThrough()
  server.app.get('/stream', async () => stream)
  await server.listen()
  await expect.poll(() => bucket.requests.join()).toMatch(/put \S*base\S*json/)
  stream.write('first')
  const reader = (await fetch(`${server.url}/stream`)).body!.getReader()
  await reader.read()

  bucket.hold()
  const calling = server.state.push('bill/*', ORDER)
  await bucket.whenHolding()
  stream.end('second')
  let hasArrived = false
  const reading = reader.read().finally(() => (hasArrived = true))
  for (let round = 0; round < 10; round++) await fetch(`${server.url}/healthz`)
  expect(hasArrived).toBe(false)
  bucket.release()
  expect(Buffer.from((await reading).value).toString()).toBe('second')
  expect((await reader.read()).done).toBe(true)
  await calling
})

test('a subscription of a socket gets a decision only after the bucket', async () => {
  const { bucket, server, decide, expectHeld } = await startWaiting()
  const { next } = openSocket(server, 'a/*')
  await next()
  bucket.hold()
  const update = next()
  await decide(ORDER)
  expect(await expectHeld(update)).toContain('lamp')
})

const IN_PROCESS: Record<string, (server: Server) => Promise<unknown>> = {
  get: ({ state }) => state.get('a/1'),
  list: ({ state }) => state.list('a/*'),
  'a plain write': ({ state }) => state.set('notes/1', 1),
  'a refusal': ({ state }) => state.set('a/1', 1, { ifNoneMatch: '*' }).catch(String),
  'a transaction': ({ state }) => state.transaction(() => []),
  'a read of text': ({ state }) => state.text.get('a/1'),
  follow: ({ state }) => state.follow('a/*').next(),
  'a new watch': ({ state }) => new Promise((resolve) => state.watch('a/*', resolve)),
}

test.for(Object.keys(IN_PROCESS))("in the node's process, %s waits", async (name) => {
  const { bucket, server, decide, expectHeld } = await startWaiting()
  bucket.hold()
  await decide(ORDER)
  await expectHeld(IN_PROCESS[name]!(server))
})

test("watches and hooks in the node's process wait, and come before the call's result", async () => {
  const seen: string[] = []
  const hooks = {
    afterWrite: () => void seen.push('afterWrite'),
    onChange: () => void seen.push('onChange'),
  }
  const options = { ...BILLING, filters: { 'a/*': hooks } }
  const { bucket, server, expectPending } = await startWaiting(options)
  server.state.watch('a/*', (list) => seen.push(`${list.length} invoices`))
  await expect.poll(() => seen.splice(0)).toEqual(['0 invoices'])
  bucket.hold()
  const call = server.state.push('bill/*', ORDER)
  await expectPending(call)
  expect(seen).toEqual([])
  bucket.release()
  await call
  expect(seen.sort()).toEqual(['1 invoices', 'afterWrite', 'onChange'])
})

test('a decision waits for the file that it names, and for no other', async () => {
  const { bucket, node, server, post, expectHeld } = await startWaiting()
  bucket.hold(/^put files/)
  const photo = await server.putFile(new Blob(['a photo']))
  await bucket.whenHolding()
  expect((await post('bill/*', {})).status).toBe(200)
  await expectHeld(post('bill/*', { photo }))
  const restored = await (await restoreFrom(node.to)).open()
  expect(await (await fetch(`${restored.url}/_skerry/files/a/2?file=${photo.$file}`)).text()).toBe(
    'a photo',
  )
})

test("under 'all', a plain write, an event and an upload wait", async () => {
  const { bucket, server, post, request, expectHeld } = await startWaiting(
    { events: {} },
    { wait: 'all' },
  )
  await server.joined()
  const outputs = [
    [/log/, () => post('notes/1', {})],
    [/log/, () => post('_skerry/events', {})],
    [/^put files/, () => request('_skerry/files', { method: 'POST', body: 'a photo' })],
  ] as const
  for (const [pattern, send] of outputs) {
    bucket.hold(pattern)
    expect((await expectHeld(send())).ok).toBe(true)
  }
  bucket.hold()
  const putting = server.events.put(generateKey(), ORDER)
  await bucket.whenHolding()
  const scan = server.events.scan().next()
  await expectHeld(Promise.race([putting, scan]))
  expect((await scan).done).toBe(false)
})
