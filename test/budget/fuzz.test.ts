import { env } from 'node:process'
import { expect, test } from 'vitest'
import { Random } from '../../sim/random.ts'
import { directory } from '../server/directory.ts'
import { CappedNode, PATIENCE } from './node.ts'

/** The same code must be judged alike on each day; SKERRY_SEED tries others, and BUDGET_REQUESTS more of them. */
const SEED = Number(env['SKERRY_SEED'] ?? 20_778_000)
const REQUESTS = Number(env['BUDGET_REQUESTS'] ?? 40)

/** Requests that are under way at once. */
const AT_ONCE = 4

const PATHS = ['box/a', 'box/b', 'box/c', 'listed/a', 'listed/b']

const LISTS = [
  'box/*',
  '*/*',
  'box/*?limit=2',
  'box/*?where=name99999:exists:true&orderBy=name7',
  'box/*?count',
  '?api=browse',
  '?api=browse&filter=name99999',
]

/** Entries below `listed` are checked by a schema that compares elements. */
const FILTERS = { 'listed/*': { schema: { type: ['object', 'array'], uniqueItems: true } } }

/** Requests that keep all stated limits, many of them at those limits. */
class Requests {
  readonly #random: Random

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

  /** A request on the socket of a client. */
  message(): string {
    const op = this.#random.pick(['get', 'list', 'set', 'patch', 'add'])
    const path = op === 'list' ? 'box/*' : this.#random.pick(PATHS)
    const data = op !== 'get' && op !== 'list' ? `,"data":${this.#data()}` : ''
    return `{"id":1,"op":"${op}","path":"${path}"${data}}`
  }

  /** Mostly little; else up to a limit. */
  #upTo(limit: number): number {
    return this.#random.chance(0.7) ? this.#random.below(20) : this.#random.below(limit + 1)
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
    switch (random.below(6)) {
      case 0:
        return `{${many(this.#upTo(100_000), (at) => `"name${at}":${at}`)}}`
      case 1:
        return `[${many(this.#upTo(100_000), (at) => `{"own${at}":{}}`)}]`.slice(0, 9_000_000)
      case 2:
        return `[${many(this.#upTo(500_000), String)}]`
      case 3: {
        const depth = random.below(128)
        return `${'{"a":['.repeat(depth / 2)}1${']}'.repeat(depth / 2)}`
      }
      case 4:
        return `{"text":"${'x'.repeat(this.#upTo(9_900_000))}"}`
      default:
        return `{"text":"${'\\u00e9\\"'.repeat(this.#upTo(1_000_000))}"}`
    }
  }

  #patch(): string {
    const random = this.#random
    const names = Array.from({ length: this.#upTo(1000) }, () => `name${random.below(100_000)}`)
    return JSON.stringify(Object.fromEntries(names.map((name) => [name, random.below(9)])))
  }

  #operations(): string {
    const random = this.#random
    const one = () => {
      const path = `/name${random.below(100_000)}`
      return random.pick([
        { op: 'add', path, value: [1] },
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
    return `[${Array.from({ length: this.#upTo(1000) }, write).join()}]`
  }
}

test(
  `${REQUESTS} valid requests of seed ${SEED} hold up nobody, and the node goes on`,
  PATIENCE,
  async () => {
    const node = await CappedNode.start({
      ...{ memory: false, data: await directory() },
      ...{
        filters: FILTERS,
        history: { 'box/*': 2 },
        merge: ['box/c'],
        index: { 'box/*': ['name7'] },
      },
    })
    const watching = await node.socket()
    watching.send('{"id":1,"op":"watch","path":"box/*"}')
    const requests = new Requests(SEED)
    const statuses = new Map<number, number>()
    for (let sent = 0; sent < REQUESTS; sent += AT_ONCE) {
      const asked = Array.from({ length: AT_ONCE }, () => requests.next())
      const message = requests.message()
      const [told, ...answers] = await Promise.all([
        node.tell(message),
        ...asked.map((request) => node.send(...request)),
        node.send('GET', 'healthz'),
      ])
      expect(told.slice(0, 200)).toMatch(/^1\n\{"(result|error)":(?!\{"code":"SKERRY_INTERNAL)/)
      for (const { status } of answers) statuses.set(status, (statuses.get(status) ?? 0) + 1)
      const what = asked.map(([method, path, body]) => `${method} ${path} ${body?.slice(0, 60)}`)
      what.push(message.slice(0, 80))
      await node.assertShared(`SKERRY_SEED=${SEED}, from ${sent}: ${what.join(' | ')}`)
    }
    console.log(`SKERRY_SEED=${SEED}`, Object.fromEntries(statuses))
    expect(statuses.get(200)).toBeGreaterThan(REQUESTS / 4)
    expect(Math.max(...statuses.keys())).toBeLessThan(500)
  },
)
