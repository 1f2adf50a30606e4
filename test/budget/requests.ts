import { Random } from '../../src/sim/random.ts'
import { IS_BY_HAND, type Plain } from './node.ts'
import { many, SHAPES } from './shapes.ts'

/** Lists setup writes. The fuzzer awaits them before it sends the burst or herd. */
type Prepared = { readonly before?: Plain[] }

/** Many small requests on one connection. */
export type Burst = Prepared & ({ readonly pipelined: Plain[] } | { readonly messages: string[] })

/** Small requests of one kind, each on a connection of its own. */
export type Herd = Prepared & { readonly herd: (Plain | string)[] }

/** A request by HTTP, a message on the socket of a client, or many of either. */
export type Ask = Plain | string | Burst | Herd

/** The entries of `many/*`, which is filled anew for each round. Its deletes must stay within their limit. */
export const MAX_MANY = 100_000

/** One path for each treatment of large entries; `capped.ts` and the fuzzer configure them. */
export const PATHS = ['box/a', 'box/b', 'box/c', 'listed/a', 'filtered/a', 'ranked/a', 'unique/a']

/** The name for which {@link Requests.signIns} guesses passwords. */
export const USER = 'ada'

const GLOBS = ['box/*', 'filtered/*', 'ranked/*', 'unique/*', 'many/*', 'many/*']

const QUERIES = [
  ...['', '?limit=2', '?where=name99999:exists:true&orderBy=name7', '?orderBy=name7&limit=10000'],
  ...['?count', '?groupBy=name7&sum=name8', '?where=name7:gt:5&where=name8:lt:99999&count'],
  ...['', 'a.'.repeat(7)].map((within) => {
    const where = many(16, (at) => `where=${within}name${at}:exists:false`).replaceAll(',', '&')
    return `?${where}&groupBy=${within}b&sum=${within}name8`
  }),
]

const OPTIONS = [
  ...['', '\\n{\\"limit\\":10000,\\"orderBy\\":\\"name7\\"}', '\\n{\\"limit\\":2}'],
  '\\n{\\"where\\":{\\"name7\\":{\\"gt\\":5}}}',
]

const PAGES = [
  ...[
    'keys',
    'keys&filter=99',
    'browse',
    'browse&filter=name99999',
    'browse&group=many&sort=data.name7',
  ],
  ...[
    'deleted',
    'deleted&filter=name7',
    'deletes',
    'conflicts',
    'differences&node=PEER',
    'copies&path=box/a',
    'members&path=box/a',
    'found&filter=name99999',
    'journal',
  ],
  ...['info', 'filters', 'actions', 'state', 'pivot', 'rights'],
]

/** The ways whose requests may be small, though their work grows with the stored entries. */
const HERDED =
  /^(GET|DELETE|PATCH|get|list|watch|add|deliver, many)(?!.*(pipelined|burst|herd|audit))|history|applied|outdated/

const FORMS = ['application/json', 'application/merge-patch+json', 'application/add+json']

/** Requests that keep all stated limits, many of them at those limits. */
export class Requests {
  /** A version of `box/a` that its history may still have. */
  version = '0'.repeat(24)
  /** The id of the linked node. */
  peer = ''
  readonly #random: Random
  readonly #isAtLimits: boolean
  readonly #deck: (() => Ask)[] = []
  readonly #second = new Date().toISOString().replace(/[-:]|\..*/g, '')
  #timestamp = 0n
  /** The last entry that was sent by the pivot protocol. */
  #posted = '{"created":1,"data":[]}'

  /** The ways in, each named by its route or socket operation and, after a comma, its variant. */
  readonly ways: Readonly<Record<string, () => Ask>> = {
    ...Object.fromEntries(
      PATHS.flatMap((path): [string, () => Ask][] => [
        [`POST /{path}, ${path}`, () => ['POST', path + this.#level(), this.#data()]],
        [`PATCH /{path}, ${path}`, () => ['PATCH', path, this.#patch(), this.#pick(FORMS)]],
      ]),
    ),
    'POST /{path}, push': () => ['POST', this.#pick(GLOBS.slice(0, 4)), this.#data()],
    'PATCH /{path}, operations': () => {
      return ['PATCH', this.#path(), this.#operations(), 'application/json-patch+json']
    },
    'GET /{path}': () => ['GET', this.#path()],
    'GET /{path}, list': () => ['GET', this.#pick([...GLOBS, '*/*']) + this.#pick(QUERIES)],
    'GET /{path}, long list': () => ['GET', `many/*${this.#pick(QUERIES)}`],
    'DELETE /{path}': () => ['DELETE', this.#path()],
    'DELETE /{path}, glob': () => ['DELETE', this.#pick(GLOBS) + this.#level()],
    'POST /_skerry/batch': () => ['POST', `_skerry/batch${this.#level()}`, this.#batch()],
    'POST /_skerry/batch, wide': () => ['POST', '_skerry/batch', this.#wideBatch()],
    'GET /_skerry/history/{path}': () => ['GET', `_skerry/history/${this.#path()}`],
    'POST /_skerry/history/{path}': () => {
      return ['POST', '_skerry/history/box/a', `{"restore":"${this.version}"}`]
    },
    'DELETE /_skerry/history/{path}': () => ['DELETE', `_skerry/history/${this.#pick(GLOBS)}`],
    'GET /': () => ['GET', `?api=${this.#pick(PAGES.slice(8))}`.replace('PEER', this.peer)],
    'GET /, search': () => ['GET', `?api=${this.#pick(PAGES.slice(0, 8))}`],
    'GET /metrics': () => ['GET', 'metrics'],
    'GET /_skerry/status': () => ['GET', '_skerry/status'],
    'GET /_skerry/audit': () => ['GET', `_skerry/audit?node=${this.peer}`],
    'POST /_skerry/recover': () => ['POST', '_skerry/recover', `{"from":"${this.peer}"}`],
    'POST /_skerry/revert': () => [
      'POST',
      '_skerry/revert?dryRun',
      '{"key":"**","since":"2001-01-01T00:00Z"}',
    ],
    'POST /_skerry/sign-in': () => this.signIns(),
    'POST /_skerry/refresh': () => ['POST', '_skerry/refresh', ' '.repeat(this.#upTo(8192))],
    'GET /_skerry/changes': () => ['GET', '_skerry/changes?key=box/*'],
    'GET /_skerry/feed/{path}': () => ['GET', `_skerry/feed/${this.#pick([...GLOBS, '**'])}`],
    'GET /_skerry/export': () => ['GET', `_skerry/export?key=${this.#pick([...GLOBS, '**'])}`],
    'GET /_skerry/backup': () => ['GET', '_skerry/backup'],
    'POST /_skerry/import': () => ['POST', '_skerry/import', this.#lines()],
    'POST /_skerry/compare': () => ['POST', '_skerry/compare', this.#wideBatch()],
    'POST /_skerry/validate': () => ['POST', '_skerry/validate', this.#wideBatch()],
    'POST /_skerry/withheld': () => {
      return [
        'POST',
        '_skerry/withheld',
        `{"drop":[${many(this.#upTo(1000), (at) => `"many/${at}"`)}]}`,
      ]
    },
    'POST /_skerry/rollout/{path}': () => [
      'POST',
      `_skerry/rollout/box/a?on=${this.peer}`,
      this.#data(),
    ],
    'POST /_skerry/files': () => ['POST', '_skerry/files', this.#data()],
    'GET /_skerry/files': () => ['GET', `_skerry/files?file=${'a'.repeat(64)}`],
    'GET /_skerry/files/{path}': () => ['GET', `_skerry/files/box/a?file=${'a'.repeat(64)}`],
    'POST /_skerry/applied/{path}': () => ['POST', '_skerry/applied/box/a'],
    'POST /_pivot/pivot/{path}': () => {
      this.#posted = `{"created":${this.#nextTimestamp()},"data":${this.#unbounded()}}`
      return ['POST', '_pivot/pivot/foreign/a', this.#posted]
    },
    'POST /_pivot/pivot/{path}, again': () => {
      return ['POST', '_pivot/pivot/foreign/a', this.#posted.replace(/"data":[[{]/, '$& ')]
    },
    'POST /_pivot/pivot/{path}, outdated': () => {
      const path = this.#pick(['foreign/a', 'box/a', 'box/b', 'box/c'])
      return ['POST', `_pivot/pivot/${path}`, '{"created":1,"data":1}']
    },
    'GET /_pivot/pivot/{path}': () => [
      'GET',
      `_pivot/pivot/${this.#pick(['box/*', 'many/*', 'foreign/*'])}`,
    ],
    'POST /_skerry/events': () => ['POST', '_skerry/events', this.#unbounded()],
    'POST /_skerry/events, again': () => [
      'POST',
      `_skerry/events?key=${this.#key()}`,
      this.#unbounded(),
    ],
    'GET /_skerry/events/{key}': () => ['GET', `_skerry/events/${this.#key()}`],
    'POST /_skerry/events/batch': () => {
      const text = 'x'.repeat(this.#upTo(780))
      const events = many(
        1 + this.#upTo(9999),
        (at) => `{"event":{"name7":${at},"text":"${text}"}}`,
      )
      return [
        'POST',
        '_skerry/events/batch',
        this.#pick([`[${events}]`, events.replaceAll('},{', '}\n{')]),
      ]
    },
    'GET /_skerry/events': () => {
      const ways = [
        '?subject=7',
        '/latest',
        '/replicas?from=&limit=5000',
        '/replicas?from=&limit=5000&digests=1',
      ]
      return ['GET', `_skerry/events${this.#pick(ways)}`]
    },
    'POST /_skerry/events/repair': () => ['POST', '_skerry/events/repair'],
    ...Object.fromEntries(
      ['distribute', 'release'].map((verb): [string, () => Ask] => [
        `POST /_skerry/cluster/${verb}`,
        () => [
          'POST',
          `_skerry/cluster/${verb}`,
          `{"keys":[${many(this.#upTo(100_000), (at) => `"job${at}"`)}]}`,
        ],
      ]),
    ),
    'GET /{path}, pipelined': () => this.#pipelined(['GET', 'many/#'], ['GET', 'none/#/*']),
    'POST /{path}, pipelined': () =>
      this.#pipelined(['POST', 'burst/#', '1'], ['DELETE', 'burst/#']),
    'GET /metrics, pipelined': () => this.#pipelined(['GET', 'metrics'], ['GET', '_skerry/status']),
    'get, burst': () => this.#burst('get', 'many/#', 'none/#'),
    'set, burst': () => this.#burst('set', 'burst/#'),
    'add, burst': () => this.#edits('add', 'box/e', 400),
    'add, burst on many entries': () => this.#edits('add', 'burst/#', 100),
    'patch, burst': () => this.#edits('patch', 'box/e', 400),
    'patch, burst on stored entries': () =>
      this.#onStored(this.#pick(['patch', 'add', 'set']), 'burst/#'),
    'watch, burst on filtered entries': () => this.#onStored('watch', 'filtered/#'),
    'POST /{path}, herd': () => {
      const [parent, data] = [this.#pick(['listed', 'filtered', 'box']), this.#medium()]
      return this.#flock(100, (at) => ['POST', `${parent}/herd${at % 10}`, data])
    },
    'POST /_skerry/batch, herd': () => {
      const add = (at: number) => `{"op":"patch","form":"add","path":"box/f","data":{"n${at}":1}}`
      const sets = many(1 + this.#upTo(999), (at) => `{"op":"set","path":"burst/s${at}","data":1}`)
      const batches = this.#random.chance(0.5)
        ? this.#flock(200, (at) => ['POST', '_skerry/batch', `[${add(at)}]`])
        : this.#flock(20, () => ['POST', '_skerry/batch', `[${sets}]`])
      return { ...batches, before: [['POST', 'box/f', '{}']] }
    },
    'deliver, herd': () => {
      const adds = () => many(10, (at) => this.#offline('add', `{"n${at}":1}`, 'box/g'))
      return { ...this.#flock(40, () => this.#delivery(adds())), before: [['POST', 'box/g', '{}']] }
    },
    'watch, burst': () => this.#burst('watch', 'many/#', 'none/#/*', `none/#/*${OPTIONS[2]}`),
    ...Object.fromEntries([1, 2, 3].map((n) => [`GET /{path}, herd ${n}`, () => this.#herd()])),
    get: () => message('get', this.#path()),
    list: () => message('list', this.#pick(GLOBS) + this.#pick(OPTIONS)),
    watch: () => message('watch', this.#pick(GLOBS) + this.#pick(OPTIONS)),
    'watch, entry': () => message('watch', this.#path()),
    keep: () => message('keep', this.#pick(GLOBS)),
    compare: () => message('compare', this.#pick(GLOBS), JSON.stringify(Array(256).fill(['', 0]))),
    presence: () => message('presence', this.#path(), this.#data()),
    recover: () => {
      const copy = `{"path":"${this.#path()}","created":1,"stamp":1,"data":${this.#data()}}`
      const run = `e ${'0'.repeat(32)} 000000.0.0`
      return message('recover', 'offer', `{"run":"${run}","copies":[${copy}]}`)
    },
    set: () => message('set', this.#path(), this.#data()),
    push: () => message('push', this.#pick(GLOBS.slice(0, 4)), this.#data()),
    patch: () => message('patch', this.#path(), this.#patch()),
    add: () => message('add', this.#path(), this.#numbers()),
    delete: () => message('delete', this.#pick([...PATHS, ...GLOBS])),
    batch: () => message('batch', '', this.#batch()),
    deliver: () => this.#delivery(this.#offline(this.#pick(['set', 'patch']), this.#data())),
    'deliver, many': () => {
      const write = () => this.#offline(this.#pick(['set', 'patch', 'add']), '{"name7":1}')
      return this.#delivery(many(1 + this.#upTo(999), write))
    },
    'deliver, receipts': () => {
      const steps = many(12, (at) => `${at + 1}:1`).replaceAll(',', ' ')
      const receipts = many(this.#upTo(49_000), (at) => `"name${at}":"3 ${steps}"`)
      const delivery = this.#delivery(this.#offline('add', '{"name7":1}', 'box/c'))
      return `${delivery.slice(0, -1)},"receipts":{"box/c":{${receipts}}}}`
    },
    'deliver, glob': () => this.#delivery(this.#offline('delete', '0', this.#pick(GLOBS))),
  }

  /** @param isAtLimits true makes each size the largest that is allowed */
  constructor(seed: number, isAtLimits = false) {
    this.#random = new Random(seed)
    this.#isAtLimits = isAtLimits
  }

  /** Draws from a shuffled deck, so that each way comes once before any comes again. */
  nextWay(): () => Ask {
    if (this.#deck.length === 0) this.#deck.push(...Object.values(this.ways))
    return this.#deck.splice(this.#random.below(this.#deck.length), 1)[0]!
  }

  /** A write for the linked node, which passes it on. */
  linked(): Ask {
    return ['POST', this.#pick(['box/a', 'box/d']), this.#data()]
  }

  /** A write of the entry that a request names; undefined if it names none. */
  entryFor(ask: Ask): Ask | undefined {
    const head = (typeof ask === 'string' ? ask : Array.isArray(ask) ? ask[1] : '').slice(0, 50)
    const path = PATHS.find((each) => head.includes(each))
    return path === undefined ? undefined : ['POST', path, this.#data()]
  }

  /** Sign-ins at once, of {@link USER} and of unknown names, with bodies up to the limit of the route. */
  signIns(): { readonly herd: Plain[] } {
    const guess = (at: number): Plain => {
      const name = this.#pick([USER, `${at}${'€'.repeat(this.#upTo(1300))}`])
      const password = this.#pick(['"', 'é', 'x']).repeat(this.#upTo(2000))
      return ['POST', '_skerry/sign-in', JSON.stringify({ name, password })]
    }
    return { herd: Array.from({ length: 1 + this.#upTo(99) }, (_, at) => guess(at)) }
  }

  /** The number of entries for `many/*`. */
  crowd(most: number): number {
    return this.#upTo(most)
  }

  #herd(): Herd {
    const way = this.ways[this.#pick(Object.keys(this.ways).filter((name) => HERDED.test(name)))]!
    const asks = Array.from({ length: this.#pick([4, 16]) }, () => way() as Plain | string)
    return { herd: asks.filter((ask) => String(ask).length < 20_000) }
  }

  /** Repeats one of the requests, with a running number in place of `#`. */
  #pipelined(...choices: Plain[]): Burst {
    const [method, path, body] = this.#pick(choices)
    const numbered = (at: number): Plain => [method, path.replace('#', `${at}`), body ?? '']
    return {
      pipelined: Array.from({ length: 1 + this.#upTo(IS_BY_HAND ? 2000 : 200) }, (_, at) =>
        numbered(at),
      ),
    }
  }

  /** Repeats an operation like {@link #pipelined}. The ids stay within the limit of subscriptions, and end with 1. */
  #burst(op: string, ...paths: string[]): Burst {
    const path = this.#pick(paths)
    const numbered = (at: number) =>
      message(op, path.replace('#', `${at}`), op === 'set' ? '1' : undefined, 2 + (at % 999))
    const messages = Array.from({ length: this.#upTo(5000) }, (_, at) => numbered(at))
    return { messages: [...messages, message('get', 'bystander')] }
  }

  /** Builds pipelined messages: first writes of entries with many fields, then patches that each add one field. */
  #edits(op: string, path: string, most: number): Burst {
    const paths = Array.from({ length: 1 + this.#upTo(most) }, (_, at) =>
      path.replace('#', `${at}`),
    )
    const wide = `{${many(this.#upTo(5000), (at) => `"name${at}":1`)}}`
    const sets = [...new Set(paths)].map((each) => message('set', each, wide, 2))
    const edits = paths.map((each, at) => message(op, each, `{"new${at}":1}`, paths.length - at))
    return { messages: [...sets, ...edits] }
  }

  /** Builds a burst of small messages, each for an entry that is stored already. */
  #onStored(op: string, path: string): Burst {
    const paths = Array.from({ length: 1 + this.#upTo(60) }, (_, at) => path.replace('#', `${at}`))
    const [stored, data] = [this.#medium(), op === 'watch' ? undefined : '{"new":1}']
    return {
      before: paths.map((each) => ['POST', each, stored]),
      messages: [
        ...paths.map((each, at) => message(op, each, data, at + 2)),
        message('get', paths.at(-1)!),
      ],
    }
  }

  /** Builds up to `most` requests that are sent at once. */
  #flock(most: number, make: (at: number) => Plain | string): Herd {
    return { herd: Array.from({ length: 1 + this.#upTo(most - 1) }, (_, at) => make(at)) }
  }

  /** Builds an object of under 64 KiB, the size from which a request needs a memory reservation. */
  #medium(): string {
    return `{${many(this.#upTo(4500), (at) => `"name${at + 9}":1`)}}`
  }

  /** Draws a size: tiny, anywhere up to the limit, or the limit itself. */
  #upTo(limit: number): number {
    if (this.#isAtLimits) return limit
    return this.#pick([this.#random.below(20), this.#random.below(limit), limit])
  }

  #pick<T>(choices: readonly T[]): T {
    return this.#random.pick(choices)
  }

  #path(): string {
    return this.#pick(PATHS)
  }

  /** One of four keys of events. */
  #key(): string {
    return `${this.#second}${'0'.repeat(11)}${this.#random.below(4)}`
  }

  #level(): string {
    return this.#pick(['', '?commit=ONE', '?commit=ALL'])
  }

  #data(): string {
    return this.#pick(SHAPES)((limit) => this.#upTo(limit))
  }

  /** Data of events and of peers, whose fields and depth have no limit. */
  #unbounded(): string {
    const depth = 1 + this.#upTo(4_000_000)
    return this.#pick([
      () => this.#data(),
      () => `{"${'~/'.repeat(this.#upTo(4_900_000))}":1}`,
      () => `[${'{},\n'.repeat(this.#upTo(2_400_000))}{}]`,
      () => '['.repeat(depth) + ']'.repeat(depth),
    ])()
  }

  #patch(): string {
    return this.#random.chance(0.4) ? this.#data() : this.#numbers()
  }

  #numbers(): string {
    const random = this.#random
    const names = Array.from({ length: this.#upTo(1000) }, () => `name${random.below(100_000)}`)
    return JSON.stringify(Object.fromEntries(names.map((name) => [name, random.below(9)])))
  }

  #operations(): string {
    const one = () => {
      const path = `/name${this.#random.below(100_000)}`
      return this.#pick([
        { op: 'add', path, value: [1] },
        { op: 'add', path: '/list/0', value: 1 },
        { op: 'test', path: '', value: {} },
        { op: 'copy', from: '', path },
        { op: 'move', from: '/text', path },
        { op: 'remove', path },
      ])
    }
    const count = 1 + this.#upTo(999)
    const escaped = `{"op":"add","path":"/${'~0~1'.repeat(Math.min(8000, 249_000 / count))}","value":1}`
    const deep = this.#pick(['/a', '/1']).repeat(this.#upTo(63))
    return this.#pick([
      () => JSON.stringify(Array.from({ length: count }, one)),
      () => `[${many(count, (at) => `{"op":"add","path":"${deep}/${at}","value":1}`)}]`,
      () => `[${many(count, () => escaped)}]`,
      () => `[{"op":"add","path":"/text","value":${this.#data()}}]`,
    ])()
  }

  #batch(): string {
    const random = this.#random
    const write = (): string => {
      const path = `"path":"${this.#path()}"`
      const set = `{"op":"set",${path},"data":{"n":${random.below(9)}}}`
      return random.chance(0.3) ? set : `${set},{"op":"patch",${path},"data":{"m":1}}`
    }
    const glob = `{"op":"delete","path":"${this.#pick(GLOBS)}"}`
    const large = `{"op":"set","path":"${this.#path()}","data":${this.#data()}}`
    return `[${[glob, ...Array.from({ length: this.#upTo(499) }, write), large].join()}]`
  }

  /** Up to 1,000 writes that share the length of a body. */
  #wideBatch(): string {
    const count = 1 + this.#upTo(999)
    const width = this.#upTo(Math.min(99_990, Math.floor(450_000 / count)))
    const data = `{${many(width, (at) => `"name${at + 9}":${at}.0`)}}`
    const parent = this.#pick(['box', 'listed', 'filtered', 'unique'])
    const op = this.#pick(['set', 'push'])
    const pathOf = (at: number) => `${parent}/${op === 'push' ? '*' : at}`
    return `[${many(count, (at) => `{"op":"${op}","path":"${pathOf(at)}","data":${data}}`)}]`
  }

  #lines(): string {
    const line = (path: string, data: string) =>
      `{"path":"${path}","created":${this.#nextTimestamp()},"updated":0,"origin":"old","data":${data.split(/[\r\n]+/).join(' ')}}\n`
    if (this.#random.chance(0.5)) return line(this.#path(), this.#data())
    if (this.#random.chance(0.3)) return line('foreign/a', this.#unbounded())
    const data = (at: number) => `{"name7":${at},"text":"${'z'.repeat(this.#pick([1, 900]))}"}`
    return Array.from({ length: 1 + this.#upTo(9999) }, (_, at) =>
      line(`bulk/${at}`, data(at)),
    ).join('')
  }

  #offline(kind: string, data: string, path = this.#path()): string {
    return `{"kind":"${kind}","path":"${path}","stamp":${this.#nextTimestamp()},"data":${data}}`
  }

  #delivery(writes: string): string {
    const client = this.#timestamp.toString(16).padStart(32, 'a')
    return `{"id":1,"op":"deliver","client":"${client}","data":[${writes}]}`
  }

  #nextTimestamp(): bigint {
    const now = BigInt(Date.now()) * 1_000_000n
    return (this.#timestamp = now > this.#timestamp ? now : this.#timestamp + 1n)
  }
}

function message(op: string, path: string, data?: string, id = 1): string {
  return `{"id":${id},"op":"${op}","path":"${path}"${data === undefined ? '' : `,"data":${data}`}}`
}
