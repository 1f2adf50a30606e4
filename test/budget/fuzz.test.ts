import { env } from 'node:process'
import { expect, test } from 'vitest'
import type { NodeStatus } from '../../src/server/health/health.ts'
import { Random } from '../../sim/random.ts'
import { directory } from '../server/directory.ts'
import { CappedNode, PATIENCE } from './node.ts'

/** The same code must be judged alike on each day; SKERRY_SEED tries others, and BUDGET_REQUESTS more of them. */
const SEED = Number(env['SKERRY_SEED'] ?? 20_778_000)
const REQUESTS = Number(env['BUDGET_REQUESTS'] ?? 40)

/** Requests that are under way at once. */
const AT_ONCE = 4

/** The linked node is replaced after so many requests. */
const REQUESTS_OF_PEER = 20

/** The entries of each new peer. They differ from those of the last one, so digests lead down to every leaf. */
const PEER_ENTRIES = 5000

const KEYS = ['box/*', 'small/*']

const PATHS = ['box/a', 'box/b', 'box/c', 'listed/a', 'listed/b']

const LISTS = [
  'box/*',
  '*/*',
  'box/*?limit=2',
  'box/*?where=name99999:exists:true&orderBy=name7',
  'box/*?count',
  'small/*?orderBy=name7&limit=10',
  '?api=browse',
  '?api=browse&filter=name99999',
]

/** Entries below `listed` are checked by a schema that compares elements. */
const FILTERS = { 'listed/*': { schema: { type: ['object', 'array'], uniqueItems: true } } }

/** Requests that keep all stated limits, many of them at those limits. */
class Requests {
  readonly #random: Random
  #stamp = BigInt(Date.now()) * 1_000_000n

  constructor(seed: number) {
    this.#random = new Random(seed)
  }

  next(): [method: string, path: string, body?: string, type?: string] {
    const random = this.#random
    const path = random.pick(PATHS)
    const draw = random.below(12)
    if (draw < 4) return ['POST', path, this.#data()]
    if (draw < 6) return ['PATCH', path, this.#patch(), this.#form()]
    if (draw < 7) return ['PATCH', path, this.#operations(), 'application/json-patch+json']
    if (draw < 9) return ['POST', '_skerry/batch', this.#batch()]
    if (draw < 10) return ['GET', random.pick(LISTS)]
    if (draw < 11) return ['GET', random.pick([path, `_skerry/history/${path}`])]
    return ['DELETE', random.pick([path, 'box/*'])]
  }

  /** A write for the linked node, which passes it on. */
  linked(): [method: string, path: string, body: string] {
    return ['POST', this.#random.pick(['box/a', 'box/d']), this.#data()]
  }

  /** A request on the socket of a client. */
  message(): string {
    const op = this.#random.pick(['get', 'list', 'set', 'patch', 'add', 'batch', 'deliver'])
    const path = op === 'list' ? 'box/*' : this.#random.pick(PATHS)
    if (op === 'batch') return `{"id":1,"op":"batch","data":${this.#batch()}}`
    const data = op !== 'get' && op !== 'list' ? `,"data":${this.#data()}` : ''
    if (op !== 'deliver') return `{"id":1,"op":"${op}","path":"${path}"${data}}`
    const kind = this.#random.pick(['set', 'patch'])
    const write = `{"kind":"${kind}","path":"${path}","stamp":${this.#stamp++}${data}}`
    return `{"id":1,"op":"deliver","client":"${'a'.repeat(32)}","data":[${write}]}`
  }

  /** Draws a size: tiny, anywhere up to the limit, or the limit itself. */
  #upTo(limit: number): number {
    return this.#random.pick([this.#random.below(20), this.#random.below(limit), limit])
  }

  #form(): string {
    return this.#random.pick([
      'application/json',
      'application/merge-patch+json',
      'application/add+json',
    ])
  }

  #data(): string {
    const random = this.#random
    const many = (count: number, text: (at: number) => string) =>
      Array.from({ length: count }, (_, at) => text(at)).join()
    switch (random.below(9)) {
      case 0:
        return `{${many(this.#upTo(100_000), (at) => `"name${at}":${at}`)}}`
      case 1:
        return `[${many(this.#upTo(100_000), (at) => `{"own${at}":{}}`)}]`
      case 2:
        return `[${many(this.#upTo(500_000), String)}]`
      case 3: {
        const depth = random.below(128)
        return `${'{"a":['.repeat(depth / 2)}1${']}'.repeat(depth / 2)}`
      }
      case 4:
        return `{"text":"${'x'.repeat(this.#upTo(9_900_000))}"}`
      case 5:
        return `{${many(this.#upTo(100_000), (at) => `"name${at}":"${'y'.repeat(80)}"`)}}`
      case 6:
        return `{"list":[${many(this.#upTo(499_000), (at) => `${at}.12345678901`)}]}`
      case 7:
        return `{"text":"${'é€😀'.repeat(this.#upTo(1_100_000))}"}`
      default:
        return `{"text":"${'\\u00e9\\"'.repeat(this.#upTo(1_000_000))}"}`
    }
  }

  #patch(): string {
    const random = this.#random
    if (random.chance(0.4)) return this.#data()
    const names = Array.from({ length: this.#upTo(1000) }, () => `name${random.below(100_000)}`)
    return JSON.stringify(Object.fromEntries(names.map((name) => [name, random.below(9)])))
  }

  #operations(): string {
    const random = this.#random
    const one = () => {
      const path = `/name${random.below(100_000)}`
      return random.pick([
        { op: 'add', path, value: [1] },
        { op: 'add', path: '/list/0', value: 1 },
        { op: 'test', path: '', value: {} },
        { op: 'copy', from: '', path },
        { op: 'move', from: '/text', path },
        { op: 'remove', path },
      ])
    }
    return JSON.stringify(Array.from({ length: 1 + this.#upTo(999) }, one))
  }

  #batch(): string {
    const random = this.#random
    const write = (): string => {
      const path = `"path":"${random.pick(PATHS)}"`
      if (random.chance(0.3)) return `{"op":"set",${path},"data":${random.below(9)}}`
      if (random.chance(0.1)) return '{"op":"delete","path":"box/*"}'
      return `{"op":"patch",${path},"data":{"n":${random.below(9)}}}`
    }
    const large = `{"op":"set","path":"${random.pick(PATHS)}","data":${this.#data()}}`
    return `[${[...Array.from({ length: this.#upTo(999) }, write), large].join()}]`
  }
}

/** Waits until the link has compared all digests and carried all changes. */
async function inStep(...nodes: CappedNode[]): Promise<void> {
  for (const node of nodes) {
    const links = async () => {
      const { sync } = JSON.parse((await node.send('GET', '_skerry/status')).text) as NodeStatus
      return sync.links.map(({ open, unrepaired, unacknowledged }) => [
        open,
        unrepaired,
        unacknowledged,
      ])
    }
    await expect.poll(links, { timeout: 120_000 }).toEqual([[true, [], 0]])
  }
}

test(
  `${REQUESTS} valid requests of seed ${SEED} hold up nobody, and both nodes go on`,
  // A run by hand gets one attempt, so that it also finds faults that depend on a race.
  env['BUDGET_REQUESTS'] === undefined ? PATIENCE : { timeout: REQUESTS * 10_000 },
  async () => {
    const node = await CappedNode.start({
      ...{ memory: false, data: await directory(), keys: KEYS, filters: FILTERS },
      ...{ history: { 'box/*': 2 }, merge: ['box/c'], index: { 'box/*': ['name7'] } },
    })
    const watching = await node.socket()
    watching.send('{"id":1,"op":"watch","path":"box/*"}')
    const requests = new Requests(SEED)
    const statuses = new Map<number, number>()
    let longestMs = 0
    for (let sent = 0; sent < REQUESTS;) {
      const peer = await CappedNode.start({ peers: [node.url], keys: KEYS, entries: PEER_ENTRIES })
      const assertShared = async (what: string): Promise<void> => {
        const at = `SKERRY_SEED=${SEED}, from ${sent}: ${what}`
        const turnsMs = [await node.assertShared(at), await peer.assertShared(`peer of ${at}`)]
        longestMs = Math.max(longestMs, ...turnsMs)
      }
      for (const end = sent + REQUESTS_OF_PEER; sent < end; sent += AT_ONCE) {
        const asked = Array.from({ length: AT_ONCE }, () => requests.next())
        const [message, linked] = [requests.message(), requests.linked()]
        const [told, ...answers] = await Promise.all([
          node.tell(message),
          ...asked.map((request) => node.send(...request)),
          peer.send(...linked),
        ])
        expect(told.slice(0, 200)).toMatch(/^1\n\{"(result|error)":(?!\{"code":"SKERRY_INTERNAL)/)
        for (const { status } of answers) statuses.set(status, (statuses.get(status) ?? 0) + 1)
        const what = [...asked, linked].map(
          ([method, path, body = '']) => `${method} ${path} ${body.slice(0, 30)} (${body.length})`,
        )
        await assertShared([...what, `${message.slice(0, 70)} (${message.length})`].join(' | '))
      }
      await inStep(peer, node)
      await assertShared('the link catches up')
      const [here, there] = await Promise.all([node, peer].map((one) => one.send('GET', 'small/7')))
      expect(here).toEqual({ ...there, status: 200 })
      await peer.kill()
    }
    console.log(
      `SKERRY_SEED=${SEED}: at most ${Math.round(longestMs)} ms`,
      Object.fromEntries(statuses),
    )
    expect(statuses.get(200)).toBeGreaterThan(REQUESTS / 2)
    expect(Math.max(...statuses.keys())).toBeLessThan(500)
  },
)
