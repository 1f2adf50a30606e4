import { writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { EventLog } from '../../src/events/log/log.ts'
import type { ServerEventsOptions } from '../../src/events/plugin.ts'
import type { Server } from '../../src/index.ts'
import { checkTokenFile } from '../../src/server/tokens/token-file.ts'
import { run } from '../cli/in-process.ts'
import { directory } from '../server/directory.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'

const events = PATIENT_EVENTS
const WEEK_MS = 7 * 86_400_000

async function post({ url }: Server, target: string, body: unknown, headers = {}) {
  const asked = { method: 'POST', headers, body: JSON.stringify(body) }
  const response = await fetch(`${url}/_skerry/events${target}`, asked)
  return { status: response.status, text: await response.text() }
}

async function withTokens(more: ServerEventsOptions = {}) {
  const tokenFile = `${await directory()}/tokens.json`
  const add = async (line: string) => {
    const { stdout } = await run(['token', 'add', ...line.split(' '), '--token-file', tokenFile])
    return { authorization: `Bearer ${stdout.trim()}` }
  }
  const [sensor, admin] = [await add('sensor --publish'), await add('operator --admin')]
  const app = await add('app --read ** --write ** --delete ** --monitor')
  return {
    sensor,
    admin,
    app,
    node: await runningNode({ id: 'north', tokenFile, events: { ...events, ...more } }),
  }
}

test('a publisher gets a conflict for a used key, and learns neither its event nor the nodes', async () => {
  const { node, sensor, admin, app } = await withTokens()
  const key = generateKey()
  expect((await post(node, `?key=${key}`, 'secret', admin)).text).toContain('["north"]')
  expect((await post(node, '', 1, sensor)).text).toContain('"replicas":["a node"]')
  expect((await post(node, '', 1, app)).text).toContain("lacks the permission 'publish'")
  const both = async (key: string) => [
    await post(node, `?key=${key}`, 1, sensor),
    await post(node, '/batch', [{ key, event: 1 }], sensor),
  ]
  for (const { text } of await both(key)) {
    expect(text).toContain('SKERRY_EVENTS_CONFLICT')
    expect(text).not.toContain('secret')
  }
  onTestFinished(() => void vi.restoreAllMocks())
  for (const method of ['writeReplica', 'writeReplicas'] as const)
    vi.spyOn(EventLog.prototype, method).mockRejectedValue(new Error('the disk is full'))
  for (const { text } of await both(generateKey())) {
    expect(text).toContain('SKERRY_EVENTS_FAILED')
    expect(text).not.toContain('north')
  }
})

test('a publisher does not learn which node has missed its event', async () => {
  const { node, sensor, admin } = await withTokens({ replicationFactor: 2 })
  node.events.addPeer({ id: 'south', url: 'http://127.0.0.1:1' })
  node.events.setAvailable('south', false)
  expect((await post(node, '?level=ONE', 1, admin)).text).toContain('"hinted":["south"]')
  expect((await post(node, '?level=ONE', 1, sensor)).text).toContain('"hinted":["a node"]')
})

test('a batch marks the events that no repeat can store', async () => {
  const node = await runningNode({ events })
  const taken = generateKey()
  await node.events.put(taken, 'another')
  const failure = async (...keys: string[]) => {
    const { text } = await post(
      node,
      '/batch',
      keys.map((key) => ({ key, event: 1 })),
    )
    const { message, failed } = JSON.parse(text) as { message: string; failed: object[] }
    return [message, ...failed.map((one) => 'permanent' in one)]
  }
  const closed = keyAt(Date.now() - WEEK_MS)
  const future = keyAt(Date.now() + WEEK_MS)
  expect(await failure(closed, taken, future, generateKey())).toEqual([
    expect.stringContaining("Don't repeat the 2 marked 'permanent'"),
    true,
    true,
    false,
  ])
  expect(await failure(future)).toEqual([expect.stringMatching(/the others are stored$/), false])
})

test('the visitor of a static node may not post events', async () => {
  const node = await runningNode({ static: true, events })
  for (const target of ['', '/batch'])
    expect((await post(node, target, [{ event: 1 }])).status).toBe(403)
})

test.for([
  ['publish', 201],
  ['write', 401],
] as const)("an anonymous '%s' answers a post with %i", async ([verb, status]) => {
  const tokenFile = `${await directory()}/tokens.json`
  await writeFile(tokenFile, JSON.stringify({ tokens: [], anonymous: [{ verbs: [verb] }] }))
  const node = await runningNode({ tokenFile, events })
  for (const headers of [{}, { authorization: 'Bearer unknown' }])
    expect((await post(node, '', 1, headers)).status).toBe(status)
})

test.for([
  [[{ verbs: ['publish'], paths: ['sensors/*'] }], 'covers all events'],
  [[{ verbs: ['publish'], paths: [] }], 'covers all events'],
  [[{ verbs: ['publish'], where: { device: '{sub}' } }], "takes no 'where'"],
  [[{ verbs: ['publish'] }, { verbs: ['read'], paths: ['teams/{team}/**'] }], 'beyond a team'],
] as const)("a 'publish' that looks limited is refused: %j", ([role, why]) => {
  expect(() => checkTokenFile({ roles: { role } })).toThrow(why)
})

test.for(['', '/batch'])(
  'POST /_skerry/events%s refuses an Idempotency-Key if an event lacks its key',
  async (target) => {
    const node = await runningNode({ events })
    const headers = { 'idempotency-key': 'receipt-1042' }
    const key = generateKey()
    const refused = await post(node, target, [{ key, event: 1 }, { event: 2 }], headers)
    expect(refused.status).toBe(400)
    expect((await node.events.scan().next()).done).toBe(true)
    const keyed = await post(node, target || `?key=${key}`, [{ key, event: 1 }], headers)
    expect(keyed.status).toBe(201)
    expect((await post(node, target, [{ event: 1 }])).status).toBe(201)
  },
)
