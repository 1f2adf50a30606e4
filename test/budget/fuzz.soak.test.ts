import { env } from 'node:process'
import { expect, test } from 'vitest'
import type { NodeStatus } from '../../src/server/health/health.ts'
import { account, signedIn, tokenFileWith } from '../features/users/fleet.ts'
import { directory } from '../server/directory.ts'
import { firstSeed } from '../support/tiers.ts'
import { CappedNode, IS_BY_HAND, pipeline, WITH_EVENTS } from './node.ts'
import { type Ask, MAX_MANY, PATHS, USER, Requests } from './requests.ts'
import { LARGEST } from './shapes.ts'

const WAYS = Object.keys(new Requests(0).ways)

/** The same code must be judged alike on each day; TEST_SEED tries others, and BUDGET_REQUESTS more of them. */
const SEED = firstSeed(20_778_000)
const REQUESTS = Number(env['BUDGET_REQUESTS'] ?? WAYS.length)

/** A run by hand fills `many/*` to the limit. Otherwise `bulk.soak.test.ts` does that. */
const CROWD = IS_BY_HAND ? MAX_MANY : 1000

/** BUDGET_ALIKE sends so many requests of one way at once, and makes each entry the largest before. */
const ALIKE_AT_ONCE = Number(env['BUDGET_ALIKE'] ?? 0)

/** Makes each size the largest allowed, instead of a random one. */
const IS_AT_LIMITS = env['BUDGET_LIMITS'] !== undefined

/** Requests that are under way at once. */
const AT_ONCE = ALIKE_AT_ONCE || 4

/** The linked node and the entries of `many/*` are replaced after so many requests. */
const REQUESTS_OF_ROUND = 12 * AT_ONCE

/** The entries of each new peer. They differ from those of the last one, so digests lead down to every leaf. */
const PEER_ENTRIES = 500

const KEYS = ['box/*', 'small/*', 'many/*', 'foreign/*']

const WATCHED = ['box/*', 'filtered/*', 'many/*', 'unique/*', 'ranked/*']

const OPTIONS = {
  keys: KEYS,
  // Clients on other machines get compressed messages by default.
  ...(SEED % 4 < 2 && { compress: 'always' as const }),
  // The schema compares elements.
  filters: { 'listed/*': { schema: { type: ['object', 'array'], uniqueItems: true } } },
  // With history, the largest deletes exceed what this heap allows.
  history: { 'box/*': 2, 'filtered/*': 2, ...(SEED % 2 === 0 && { 'many/*': 1 }) },
  merge: ['box/c'],
  index: { 'box/*': ['name7'], 'many/*': ['name7'] },
  unique: { 'unique/*': ['name8'], 'many/*': ['name8'] },
}

const CLUSTER = { ...WITH_EVENTS, eventSubject: 'name7' }

/** Waits until the link has compared all digests and carried all changes. */
async function inStep(one: CappedNode, other: CappedNode): Promise<void> {
  for (const [from, to] of [
    [one, other],
    [other, one],
  ] as const) {
    const links = async () => {
      const { sync } = JSON.parse((await from.send('GET', '_skerry/status')).text) as NodeStatus
      return sync.links.map(({ open, unrepaired }) => [open, unrepaired])
    }
    await expect.poll(links, { timeout: 300_000 }).toEqual([[true, []]])
    await from.send('POST', 'small/last', '0')
    const version = await from.versionOf('small/last')
    await expect.poll(() => to.versionOf('small/last'), { timeout: 300_000 }).toBe(version)
  }
}

/** Sends a request or message, and resolves to the status of its answer. */
async function statusOf(node: CappedNode, ask: Ask): Promise<number> {
  if (Array.isArray(ask)) return node.status(...ask)
  for (const write of (typeof ask === 'object' && ask.before) || [])
    expect(await node.status(...write), `the setup of ${write[1]}`).toBe(200)
  if (typeof ask === 'object' && 'herd' in ask) {
    return Math.max(200, ...(await Promise.all(ask.herd.map((one) => statusOf(node, one)))))
  }
  if (typeof ask === 'object' && 'pipelined' in ask) {
    const statuses = await pipeline(node.url, ask.pipelined)
    expect(statuses).toHaveLength(ask.pipelined.length)
    return Math.max(...statuses)
  }
  const answer = (await node.tell(...(typeof ask === 'string' ? [ask] : ask.messages))).slice(
    0,
    200,
  )
  expect(answer).toMatch(/^1\n\{"(result|error|snapshot|members)":/)
  return Number(/^1\n\{"error":.*?"status":(\d+)/.exec(answer)?.[1] ?? 200)
}

async function enlarge(node: CappedNode): Promise<void> {
  for (const path of PATHS) {
    const { text } = await node.send('GET', path)
    if (text.length < LARGEST.length) expect(await node.status('POST', path, LARGEST)).toBe(200)
  }
}

function described(ask: Ask): string {
  const text = [typeof ask === 'string' ? ask : Object.values(ask)].flat(2).join(' ')
  return `${text.slice(0, 90).replaceAll('\n', ' ')} (${text.length})`
}

test('a node with users refuses a flood of wrong sign-ins, and stays up', async () => {
  const { path } = await tokenFileWith({ people: [await account(USER)] })
  const node = await CappedNode.start({ tokenFile: path })
  await signedIn(node, USER)
  const requests = new Requests(SEED, IS_AT_LIMITS)
  const guesses = Array.from({ length: AT_ONCE }, () => requests.signIns().herd).flat()
  const statuses = await Promise.all(guesses.map((guess) => node.status(...guess)))
  expect(statuses).toContain(401)
  expect(statuses.filter((status) => status !== 401 && status !== 429)).toEqual([])
  await node.assertAlive()
})

test(
  `a node and its peer stay up and in step through ${REQUESTS} valid requests of seed ${SEED}`,
  { timeout: 300_000 + REQUESTS * 10_000 },
  async () => {
    const place = { data: await directory(), ...CLUSTER }
    const node = await CappedNode.start({ memory: false, ...OPTIONS, ...place })
    const watching = await node.socket()
    const watch = (path: string, id: number) =>
      watching.send(JSON.stringify({ id, op: 'watch', path }))
    for (let id = WATCHED.length; id < 1000; id++) watch(`bulk/${id}/*`, id)
    await node.socket('ranked/*')
    const tail = await node.stream('_skerry/events/tail')
    tail.resume()
    const requests = new Requests(SEED, IS_AT_LIMITS)
    // Use a separate random generator, since races decide which entries are missing.
    const refills = new Requests(-SEED)
    const answered = async (ask: Ask): Promise<number> => {
      const status = await statusOf(node, ask)
      const refill = status === 404 ? refills.entryFor(ask) : undefined
      if (refill === undefined) return status
      await statusOf(node, refill)
      return statusOf(node, ask)
    }
    const statuses = new Map<number, number>()
    for (let sent = 0; sent < REQUESTS;) {
      await node.send('DELETE', 'many/*')
      // Renew the watches, since the node ends those that outgrow its memory.
      WATCHED.forEach(watch)
      await node.fill('many', requests.crowd(CROWD))
      const id = (requests.peer = `peer${sent}`)
      const linking = { id, peers: [node.url], keys: KEYS }
      const peer = await CappedNode.start({ ...linking, entries: PEER_ENTRIES })
      for (const end = Math.min(sent + REQUESTS_OF_ROUND, REQUESTS); sent < end; sent += AT_ONCE) {
        const way = ALIKE_AT_ONCE > 0 ? requests.nextWay() : undefined
        if (way) await enlarge(node)
        const asks = Array.from({ length: AT_ONCE }, () => (way ?? requests.nextWay())())
        const linked = sent % (2 * AT_ONCE) === 0 ? [requests.linked()] : []
        const answers = await Promise.all([
          ...asks.map(answered),
          ...linked.map((ask) => statusOf(peer, ask)),
        ]).catch((cause: unknown) => {
          throw new Error(`from ${sent}: ${asks.map(described).join(' | ')}`, { cause })
        })
        for (const status of answers) statuses.set(status, (statuses.get(status) ?? 0) + 1)
        const what = [...asks, ...linked].map((ask, at) => `${answers[at]} ${described(ask)}`)
        expect(
          answers.filter((status) => status >= 500),
          what.join(),
        ).toEqual([])
        requests.version = (await node.versionOf('box/a')) ?? requests.version
      }
      await inStep(peer, node)
      const [here, there] = await Promise.all([node, peer].map((one) => one.send('GET', 'small/7')))
      expect(here).toEqual({ ...there, status: 200 })
      // Only a peer that is in sync reads all its entries for an audit.
      expect(await node.status('GET', `_skerry/audit?node=${id}`)).toBe(200)
      await peer.kill()
    }
    expect(tail.destroyed, 'the tail was cut off').not.toBe(true)
    expect(statuses.get(200)).toBeGreaterThan(REQUESTS / 2)
  },
)
