import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import type { Server, ServerOptions, WebhookOptions } from '../../../src/index.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { flipBits, sortLog } from '../../faults/files.ts'
import { runningNode } from '../../server/running.ts'
import { SkippingClock } from '../../state/feed/scene.ts'
import { accept, fileWith, receiver, refuse } from './receiver.ts'

const command = ({ url }: Server, ...args: string[]) => run(['webhook', ...args, '--url', url])
const listing = (node: Server) => async () => (await command(node, 'list')).stdout
const onDisk = (data: string, books: WebhookOptions) =>
  runningNode({ memory: false, data, webhooks: { books } })

test('changes arrive signed and with their exact text, also those of peers', async () => {
  const books = await receiver()
  const node = await runningNode({ webhooks: { books: books.hook } })
  const exact = '{"id": 9007199254740993, "price": 1.10}'
  const entry = {
    path: 'a/zoë',
    created: 1769850000_000000000n,
    updated: 0n,
    origin: 'shop',
    data: exact,
  }
  const future = { ...entry, path: 'a/2', created: 4102444800_000000000n, data: 'null' }
  await node.store.merge([entry, future], { peer: 'shop' })
  await expect.poll(books.accepted).toHaveLength(2)
  await node.state.delete('a/zoë')
  await expect.poll(books.accepted).toHaveLength(3)
  expect(books.requests.map(({ body }) => body)).toEqual([
    `{"type":"entry.updated","timestamp":"2026-01-31T09:00:00.000Z","data":{"path":"a/zoë","data":${exact}}}`,
    expect.stringContaining('{"path":"a/2","data":null,"deferred":true}'),
    expect.stringMatching(/^{"type":"entry.deleted",.*"data":{"path":"a\/zoë"}}$/),
  ])
  expect(new Set(books.requests.map(({ headers }) => headers['webhook-id'])).size).toBe(3)
})

test('an operator sees a stuck webhook, but not its URL, and moves it by commands', async () => {
  const [books, clock, log] = [await receiver(), new SkippingClock(), [] as unknown[]]
  const record = (fields: object) => void log.push(fields)
  const logger = { info: record, warn: record, error: record }
  const node = await runningNode({ webhooks: { books: books.hook }, logger }, clock.env)
  books.respond = refuse
  await node.state.set('a/1', 1)
  await expect
    .poll(listing(node))
    .toMatch(/books +a\/\* +127.0.0.1:\d+ +a\/1, .*failing.*503; next attempt in \d/)
  clock.skip(300_000)
  const status = await run(['status', '--check', '--url', node.url])
  expect(status.code).not.toBe(0)
  expect(status.stdout).toContain(`can’t deliver the webhook 'books' to ${books.host}`)
  const metrics = await (await fetch(`${node.url}/metrics`)).text()
  expect(metrics).toMatch(/^skerry_webhook_failing_seconds{webhook="books"} \d{3}/m)
  expect(metrics).toMatch(/^skerry_findings{kind="webhook",peer=""} 2/m)
  expect(JSON.stringify([log, node.status(), await listing(node)()])).not.toMatch(
    /private-key|whsec/,
  )

  expect((await command(node, 'skip', 'books')).stdout).toBe('Skipped the change of a/1.\n')
  expect(log).toContainEqual(expect.objectContaining({ webhook: 'books', skipped: 'a/1' }))
  expect(await listing(node)()).toContain('caught up')
  expect((await command(node, 'skip', 'books')).stderr).toContain('nothing was skipped')
  expect((await command(node, 'skip', 'boks')).stderr).toContain("no webhook 'boks'")
  const body = '{"name":"books","action":"reset"}'
  expect((await fetch(`${node.url}/_skerry/webhooks`, { method: 'POST', body })).status).toBe(400)
  books.respond = accept
  expect((await command(node, 'reset', 'books', '--from', 'start')).code).toBe(0)
  await expect.poll(() => books.requests.at(-1)!.isAccepted).toBe(true)
})

test('a shop can’t be retired while its receiver has not answered, and takes writes meanwhile', async () => {
  const books = await receiver()
  const office = await runningNode({ keys: ['a/*'], memory: false, data: scratchDir() })
  const shop = await runningNode({
    id: 'shop',
    leader: office.url,
    keys: ['a/*'],
    webhooks: { books: books.hook },
  })
  const audit = async () => (await fetch(`${office.url}/_skerry/audit?node=shop`)).text()
  const held = new Promise<() => unknown>(
    (resolve) => (books.respond = (response) => resolve(() => response.end())),
  )
  await shop.state.set('a/1', 1)
  const release = await held
  await shop.state.set('a/2', 2)
  await expect.poll(audit).toContain("undelivered changes of the webhook 'books'")
  books.respond = accept
  release()
  await expect.poll(audit).toContain('"clear"')
})

test('a restored node continues from the position in its backup, with the same ids', async () => {
  const [books, dir] = [await receiver(), scratchDir()]
  const node = await onDisk(`${dir}/data`, books.hook)
  for (const value of [0, 1]) await node.state.set('b/1', value)
  await node.state.set('a/1', 1)
  await expect.poll(listing(node)).toContain('caught up')
  books.respond = refuse
  await node.state.set('a/2', 2)
  await expect.poll(listing(node)).toContain('failing')
  await node.backupTo(`${dir}/backup`)
  await node.close()
  await restoreBackup(`${dir}/backup`, `${dir}/restored`)
  books.respond = accept
  const restored = await onDisk(`${dir}/restored`, books.hook)
  await expect.poll(listing(restored)).toMatch(/caught up.*was restored/)
  expect(books.accepted()).toEqual(['a/1=1', 'a/2=2'])
  expect(books.requests.at(-1)!.headers['webhook-id']).toBe(
    books.requests[1]!.headers['webhook-id'],
  )
  await command(restored, 'dismiss', 'books')
  expect(await listing(restored)()).toMatch(/caught up\n/)
})

test('a webhook whose position is damaged sends all again, and says so', async () => {
  const [books, data] = [await receiver(), scratchDir()]
  books.respond = refuse
  const before = await onDisk(data, books.hook)
  await before.state.set('a/1', 1)
  const { epoch, run } = before.store
  await before.close()
  await sortLog(data)
  await flipBits(data, `${epoch}.${run}`)
  books.respond = accept
  await expect.poll(listing(await onDisk(data, books.hook))).toMatch(/caught up.*has lost data/)
  expect(books.accepted()).toContain('a/1=1')
})

test.each<[RegExp, () => object, ServerOptions?]>([
  [/url.*http:\/\//, () => ({ url: 'localhost:9/private-key' })],
  [/url.*headersFile/, () => ({ url: 'https://ada:private-key@localhost/' })],
  [/url/, () => ({ url: undefined })],
  [/secretFile.*no such file/, () => ({ secretFile: 'whsec_private-key' })],
  [/secretFile.*line 2/, () => ({ secretFile: fileWith('\nprivate-key') })],
  [/secretFile.*24 bytes/, () => ({ secretFile: fileWith('whsec_c2hvcnQ=') })],
  [/headersFile.*line 1/, () => ({ headersFile: fileWith('Bearer private-key') })],
  [/headersFile.*already set/, () => ({ headersFile: fileWith('Content-Length: 1') })],
  [/where.*cents/, () => ({ where: { cents: { above: 5 } } })],
  [/from.*now, start/, () => ({ from: 'today' })],
  [/secret\b/, () => ({ secret: 'private-key' })],
  [/path/, () => ({ path: 'a//*' })],
  [/path.*read filter/, () => ({}), { filters: { 'a/1': { read: () => undefined } } }],
  [
    /path.*evict/,
    () => ({}),
    {
      leader: 'http://127.0.0.1:9',
      keys: [{ path: 'a/*', direction: 'push' }],
      evict: { 'a/*': '1d' },
    },
  ],
])('a start is refused with the name of the webhook and %s', async (why, wrong, options = {}) => {
  const books = { ...(await receiver()).hook, ...wrong() }
  const message = await runningNode({ ...options, webhooks: { books } }).then(
    () => 'started',
    String,
  )
  expect(message).toMatch(new RegExp(`webhooks.books.${why.source}`))
  expect(message).not.toContain('private-key')
})

const SECRET_URL = 'http://127.0.0.1:9/private-key'

test.each([SECRET_URL, { books: SECRET_URL }, { url: SECRET_URL }, { [SECRET_URL]: {} }])(
  'the refusal of %j as webhooks does not repeat the URL',
  async (webhooks) => {
    const started = runningNode({ webhooks: webhooks as never })
    await expect(started).rejects.toThrow("option 'webhooks'")
    await expect(started).rejects.not.toThrow('private-key')
  },
)

test.each(['secretFile', 'headersFile'] as const)(
  'a %s in the folder of the app is refused',
  async (field) => {
    const books = { ...(await receiver()).hook, headersFile: fileWith('X-Key: one') }
    const app = dirname(books[field])
    writeFileSync(join(app, 'index.html'), '')
    await expect(runningNode({ app, webhooks: { books } })).rejects.toThrow("option 'app'")
  },
)
