import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, onTestFinished, test } from 'vitest'
import { createServer, type Server, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { dataOf, NOWHERE, tablet } from '../../client/offline/tablet.ts'
import { runningNode } from '../../server/running.ts'
import { migrations, RETIRED, send, STATUS, STEPS, stopAt } from './scene.ts'

const retired = { 'stops/*': RETIRED }
const filters = { '**': { read: () => undefined } }

function tokenFileWith(where: object, file = join(scratchDir(), 'tokens.json')): string {
  const anonymous = [{ verbs: ['read'], paths: ['stops/*'], where }]
  writeFileSync(file, JSON.stringify({ tokens: [], anonymous }), { mode: 0o600 })
  return file
}

test.each<[string, () => ServerOptions]>([
  ["overlaps 'stops/*'", () => ({ migrations: { ...migrations, 'stops/1': STEPS } })],
  ['pivot protocol', () => ({ nodesKey: 'nodes/*' })],
  ['read filter', () => ({ filters })],
  ['read filter', () => ({ filters: { 'stops/*': { readList: () => [] } } })],
  ["'unique' names the retired", () => ({ unique: { 'stops/*': ['done'] } })],
  ["'textIndex' names the retired", () => ({ textIndex: { 'stops/*': ['done'] } })],
  [
    'a permission names the retired',
    () => ({ tokenFile: tokenFileWith({ $or: [{ a: 1 }, { done: { ne: true } }] }) }),
  ],
  [
    "'erp' names the retired",
    () => ({
      webhooks: {
        erp: {
          path: 'stops/*',
          url: `http://${NOWHERE}`,
          secretFile: 'secret',
          where: { done: true },
        },
      },
    }),
  ],
])('a node refuses to start: %s', async (why, options) => {
  await expect(createServer({ memory: true, migrations: retired, ...options() })).rejects.toThrow(
    why,
  )
})

test('a changed token file that names a retired field is not loaded', async () => {
  const tokenFile = tokenFileWith({ status: 'open' })
  const steps = [{ ...STATUS, retired: true, filtered: true }]
  const node = await runningNode({ tokenFile, filters, migrations: { 'stops/*': steps } })
  tokenFileWith({ done: { ne: true } }, tokenFile)
  await expect.poll(() => node.status().accessErrors.join()).toContain("retired field 'done'")
})

test('a table has no checksum column, and its import applies an edit of the old column', async () => {
  const node = await runningNode({ migrations })
  await node.state.set('stops/1', { done: false })
  const file = join(scratchDir(), 'stops.csv')
  await run(['export', file, '--url', node.url])
  const table = readFileSync(file, 'utf8')
  writeFileSync(file, table.replace('false', 'true'))
  const { code, stdout, stderr } = await run([
    'import',
    file,
    '--into',
    'stops/*',
    '--url',
    node.url,
  ])
  expect(code, stderr).toBe(0)
  expect(table + stdout + stderr).not.toContain('_pair_')
  expect(await stopAt(node)).toMatchObject({ done: true, status: 'delivered' })
})

test('an app that is updated offline finds its copy and its queued writes in the new shape', async () => {
  const node = await runningNode()
  const paths = Array.from({ length: 300 }, (_, n) => `stops/${n}`)
  await Promise.all(paths.map((path, n) => node.state.set(path, { done: n === 2 })))
  const device = tablet({ keep: ['stops/*'] })
  const where = { status: 'delivered' }
  expect(await (await device.visit(node)).list('stops/*', { where })).toEqual([])
  await (await device.start()).patch('stops/1', { done: true })

  const app = await device.start(undefined, { migrations })
  const delivered = async () => dataOf(await app.list('stops/*', { where }))
  expect(Object.keys(await delivered())).toEqual(['1', '2'])
  expect(await app.list('stops/*')).toHaveLength(300)
  const search = { text: 'delivered', fields: ['status'] }
  expect(await app.list('stops/*', { search })).toHaveLength(2)
  await app.patch('stops/2', { status: 'failed' })
  expect(Object.keys(await delivered())).toEqual(['1'])
  expect((await app.get('stops/2'))!.data).toMatchObject({ done: false, priority: 'normal' })

  await device.visit(node, { migrations })
  expect(await stopAt(node), 'the outbox stays as written').toEqual({ done: true })
})

test('a client refuses invalid steps, and steps without offline mode', async () => {
  expect(() => connected(NOWHERE, { migrations })).toThrow('it needs offline')
  const app = connected(NOWHERE, { offline: true, migrations: { 'stops/*': [{ to: 'a' }] } })
  await expect(app.get('stops/1')).rejects.toThrow("step 1 of 'stops/*' needs 'from'")
})

/** Gives a node without the option a backfilled stop and a new one, both after the retirement of `done`. */
async function receiveRetired(shop: Server) {
  const office = await runningNode({ migrations: retired })
  await office.state.set('stops/1', { done: true })
  await office.state.set('stops/2', { status: 'delivered' })
  await send(office, shop, ['stops/1', 'stops/2'])
}

test.each<Record<string, string[]>>([{}, { 'stops/*': ['done'] }])(
  'a permission on a field that another node has retired matches nothing, with the index %j',
  async (index) => {
    const tokenFile = tokenFileWith({ done: { ne: true } })
    const options = { memory: false, data: scratchDir(), tokenFile, index }
    const before = await runningNode(options)
    await receiveRetired(before)
    await before.state.set('stops/3', {})
    await before.close()
    const app = connected((await runningNode(options)).url)
    expect(await app.count('stops/*')).toMatchObject({ count: 1 })
    expect(await app.list('stops/*')).toMatchObject([{ path: 'stops/3' }])
    expect(await app.get('stops/2')).toBeNull()
  },
)

test.each([true, { ne: true }])(
  'a webhook with %j on a field that another node has retired stops',
  async (done) => {
    const secretFile = join(scratchDir(), 'secret')
    writeFileSync(secretFile, `whsec_${Buffer.alloc(32, 7).toString('base64')}`, { mode: 0o600 })
    const { url } = await runningNode()
    const shop = await runningNode({
      webhooks: { erp: { path: 'stops/*', url, secretFile, where: { done } } },
    })
    await receiveRetired(shop)
    await expect
      .poll(() =>
        run(['webhook', 'list', '--url', shop.url]).then(({ stdout, stderr }) => stdout + stderr),
      )
      .toContain("retired field 'done'")
  },
)

test('a JWT is refused for a retired field, and sees a new one only after the backfill', async () => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const jwt = { jwks: join(scratchDir(), 'jwks.json'), issuer: 'login', audience: 'skerry' }
  writeFileSync(
    jwt.jwks,
    JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), alg: 'ES256' }] }),
  )
  const node = await runningNode({ jwt, migrations: retired })
  const read = async (where: object) => {
    const skerry = [{ verbs: ['read'], paths: ['stops/*'], where }]
    const token = await new SignJWT({ skerry, sub: 'ada', iss: 'login', aud: 'skerry' })
      .setProtectedHeader({ alg: 'ES256' })
      .setExpirationTime('1h')
      .sign(privateKey)
    const response = await fetch(`${node.url}/stops/*`, {
      headers: { authorization: `Bearer ${token}` },
    })
    return `${response.status} ${await response.text()}`
  }
  expect(await read({ done: { ne: true } })).toMatch(/^401 .*retired field 'done'/)

  // Leave the node as a start does: with an entry that the backfill has yet to reach.
  const { migrator } = node.store
  node.store.migrator = undefined
  await node.state.set('stops/1', { done: true })
  node.store.migrator = Object.assign(migrator!, { isBackfilled: false })
  expect(await read({ status: { ne: 'delivered' } })).toBe('200 []')
})

test('a leader with only the pivot protocol gets no migrated pattern', async () => {
  const keys = ['stops/*', 'notes/*']
  const office = await runningNode({ keys, nativeLink: false })
  const shop = await runningNode({ keys, leader: office.url, migrations })
  for (const path of ['stops/1', 'notes/1']) await shop.state.set(path, { done: true })
  await expect.poll(() => office.state.get('notes/1')).toBeTruthy()
  expect(await stopAt(office)).toBeUndefined()
  await expect
    .poll(() => JSON.stringify(shop.status().fleet[0]!.findings))
    .toContain('does not share stops/*')

  // Like a Go server, this proxy accepts no links.
  const proxy = createHttpServer(({ url, headers }, response) => {
    if (headers.upgrade) return void response.writeHead(404).end()
    get(office.url + url!, (answer) => answer.pipe(response)).on('error', () => response.destroy())
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void proxy.close())
  await once(proxy, 'listening')
  const leader = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const kiosk = await runningNode({ keys: ['stops/*'], leader, migrations })
  await expect.poll(() => JSON.stringify(kiosk.status())).toContain("can't carry migrated")
})
