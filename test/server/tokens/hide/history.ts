import { isDeepStrictEqual } from 'node:util'
import { expect } from 'vitest'
import { baseText } from '../../../../src/core/write-base.ts'
import { createServer, type Server, type ServerOptions } from '../../../../src/index.ts'
import { Random } from '../../../../src/sim/random.ts'
import { tokenOf } from '../../../features/users/fleet.ts'
import { Caller, tokenFileOf } from '../../../rules/caller.ts'
import { collectAnswers } from '../../../rules/reading.ts'
import { Device, Observer, QUICK } from './observer.ts'

// One seed decides what the office and a technician do. A second one decides only the values of the hidden fields, and
// whether an entry has them at all.

const HIDDEN = ['cents', 'price', 'memo', 'serial', 'slip']

/** Is part of each hidden text and file, and of nothing that the technician sends. */
const MARK = 'CLASSIFIED'

const GLOB = 'wages/*'
const IDS = ['ada', 'bob', 'cy', 'di']
const WORDS = ['pump', 'valve', 'hose']
const STEPS = 40

const HIDING = { paths: [GLOB, 'archive/*'], hide: HIDDEN }
const OPEN = { verbs: ['read', 'write', 'delete'], paths: ['open/*'] }
const WRITING = { verbs: ['write', 'delete', 'history'], paths: HIDING.paths }

const PERMISSIONS = [
  [OPEN, { verbs: OPEN.verbs, ...HIDING }],
  [OPEN, { verbs: ['read'], ...HIDING }, WRITING],
  [OPEN, { verbs: ['read'], ...HIDING, where: { level: { lt: 3 } } }, WRITING],
]

const fields = { level: { type: 'number', maximum: 4 }, name: { type: 'string' } }

/** The options of the node. A history has each with a chance of one half. */
const FEATURES: ServerOptions[] = [
  { index: { [GLOB]: ['level', 'name', 'cents'] } },
  { textIndex: { [GLOB]: ['name', 'memo'] } },
  { unique: { [GLOB]: ['tag', 'serial'] } },
  { migrations: { [GLOB]: [{ from: 'cents', to: 'price', filtered: true }] } },
]

const FILTERS: NonNullable<ServerOptions['filters']>[string][] = [
  {},
  { schema: { type: 'object', properties: fields } },
  { write: (_path, data: Data) => ({ ...data, isChecked: true }) },
  { read: (_path, { data }) => ({ data: { ...data, isShown: true } }) },
  { readList: (_glob, entries) => entries.filter(({ data }) => (data as Data)['level'] !== 2) },
]

/** Each is a list, a watch and a REST request. Those that name a hidden field must be refused alike. */
const QUERIES: [options: object, url: string][] = [
  [{}, ''],
  [{ where: { level: 1 } }, 'where=level:1'],
  [{ orderBy: 'name', limit: 2 }, 'orderBy=name&limit=2'],
  [
    { search: { text: 'pumb', fields: ['name'], typos: true } },
    'search=pumb&searchFields=name&typos',
  ],
  [{ readable: true }, 'readable'],
  [{ where: { cents: { gt: 1 } } }, 'where=cents:gt:1'],
  [{ where: { $or: [{ '"price"': 1 }, { level: 1 }] } }, 'where=price:exists'],
  [{ where: { 'slip.size': { gt: 12 } } }, 'where=_pair_price:gt:8'],
  [{ orderBy: 'level:asc,cents:desc' }, 'orderBy=cents&limit=1'],
  [{ search: { text: 'hose', fields: ['name', 'memo'] } }, 'search=hose&searchFields=memo'],
]

const TOTALS: [options: object, url: string][] = [
  [{ groupBy: 'name', sum: 'level' }, 'groupBy=name&sum=level'],
  [{ sum: 'cents' }, 'sum=cents'],
  [{ sum: ['level', 'price'] }, 'sum=level&sum=price'],
  [{ groupBy: ['level', 'memo'] }, 'groupBy=level&groupBy=memo'],
  [{ where: { cents: 1 } }, 'count&where=cents:1'],
]

const target = (options: object) => `${GLOB}\n${JSON.stringify(options)}`

const KEPT = [GLOB, target({ where: { level: 1 } })]

/** The subscriptions that last for the whole history. A further kind of watch needs only a line here. */
const WATCHES: [op: string, target: string][] = [
  ['watch', GLOB],
  ['watch', 'wages/ada'],
  ['watch', 'archive/*'],
  ['watch', 'open/*'],
  ...QUERIES.slice(1).map(([options]): [string, string] => ['watch', target(options)]),
  ...TOTALS.map(([options]): [string, string] => ['watch', target({ ...options, totals: true })]),
  ...KEPT.map((kept): [string, string] => ['keep', kept]),
  ['keep', target({ where: { cents: 1 } })],
]

type Data = Record<string, unknown>

export interface Play {
  readonly seed: number
  readonly hiddenSeed: number
  /** Ends the history with a request on each route, page of the dashboard and message of the socket. */
  readonly triesAllWays?: boolean
  readonly options?: ServerOptions
}

/** Plays a history on a new node, and returns all that the technician has received. */
export async function play(given: Play): Promise<string[]> {
  const random = new Random(given.seed)
  const tokenFile = await tokenFileOf({
    office: [{ verbs: OPEN.verbs }],
    tech: random.pick(PERMISSIONS),
  })
  const node = await createServer({
    id: 'node',
    port: 0,
    memory: true,
    tokenFile,
    history: { '**': 5 },
    filters: { [GLOB]: random.pick(FILTERS) },
    ...(Object.assign({}, ...FEATURES.filter(() => random.chance(0.5))) as ServerOptions),
    ...given.options,
  })
  await node.listen()
  const history = new History(node, random, new Random(given.hiddenSeed))
  try {
    return await history.play(given.triesAllWays === true)
  } finally {
    await history.close()
    await node.close()
  }
}

class History {
  readonly #node: Server
  readonly #random: Random
  readonly #secrets: Random
  readonly #office: Caller
  readonly #tech: Observer
  readonly #device: Device
  /** The node's time before each step, for writes that arrive late. */
  readonly #times: bigint[] = []
  #slips: { $file: string }[] = []
  #serial = 0

  constructor(node: Server, random: Random, secrets: Random) {
    this.#node = node
    this.#random = random
    this.#secrets = secrets
    this.#office = new Caller(node, 'office')
    this.#tech = new Observer(node.url, tokenOf('tech'))
    this.#device = new Device(node.url, tokenOf('tech'), GLOB)
  }

  async play(triesAllWays: boolean): Promise<string[]> {
    const tech = this.#tech
    for (const end of ['', ' too'])
      this.#slips.push(await this.#node.putFile(new Blob([MARK, end])))
    for (const id of IDS) await this.#officeSets(`wages/${id}`)
    // The office's views exist first, so that sharing one would show.
    for (const path of [GLOB, 'wages/ada', `${GLOB}?where=level:1`])
      await this.#office.open(`/${path}`)
    await tech.connect(WATCHES)
    await tech.noteFrames()
    await this.#device.sync()
    const steps = [
      () => this.#officeWrites(),
      () => this.#officeWrites(),
      () => this.#reads(),
      () => this.#reads(),
      () => this.#checked(() => this.#writes()),
      () => this.#checked(() => this.#delivers()),
      () => this.#checked(() => this.#moves()),
      () => this.#usesDevice(),
    ]
    for (let step = 0; step < STEPS; step++) {
      this.#times.push(this.#node.store.nextStamp())
      const { seq } = this.#node.store
      await this.#random.pick(steps)()
      if (this.#node.store.seq !== seq) await tech.noteFrames()
    }
    tech.note('device', await this.#device.sync())
    const storage = await this.#device.readStorage()
    expect(storage).toContain('wages/')
    expect(storage).not.toContain(MARK)
    if (triesAllWays) await this.#triesAllWays()
    expect(tech.transcript.filter((line) => line.includes(MARK))).toEqual([])
    return tech.transcript
  }

  async close(): Promise<void> {
    this.#tech.close()
    await this.#device.close()
  }

  #path(): string {
    return `${this.#random.chance(0.85) ? 'wages' : 'archive'}/${this.#random.pick(IDS)}`
  }

  /** Some levels violate the schema, and some tags are taken. */
  #shownData(): Data {
    const random = this.#random
    const tag = random.chance(0.3) ? { tag: random.below(3) } : {}
    // Patches of long entries are sent as differences.
    const text = random.chance(0.3) ? { text: 'x'.repeat(260) } : {}
    return { name: random.pick(WORDS), level: random.pick([0, 1, 1, 1, 2, 3, 5]), ...tag, ...text }
  }

  /** Has null for a field that is to be missing. */
  #hiddenData(): Data {
    const secrets = this.#secrets
    const values = {
      cents: secrets.below(3),
      memo: `${MARK} ${secrets.pick(WORDS)} `.repeat(secrets.pick([1, 30])),
      serial: `${MARK}-${++this.#serial}-${secrets.below(1000)}`,
      slip: secrets.pick(this.#slips),
    }
    const isBare = secrets.chance(0.2)
    const orNull = (value: unknown) => (isBare || secrets.chance(0.2) ? null : value)
    return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, orNull(value)]))
  }

  /** The technician's data. Some of it has the guess of a hidden value. */
  #sentData(): Data {
    const random = this.#random
    const guesses = [
      { cents: random.below(3) },
      { price: null },
      { copy: random.pick(this.#slips) },
    ]
    return { ...this.#shownData(), ...(random.chance(0.25) && random.pick(guesses)) }
  }

  async #officeSets(path: string): Promise<void> {
    const present = Object.entries(this.#hiddenData()).filter(([, value]) => value !== null)
    const data = { ...Object.fromEntries(present), ...this.#shownData() }
    await this.#office.ask('POST', `/${path}`, JSON.stringify(data, null, 1))
  }

  async #officeWrites(): Promise<unknown> {
    const path = this.#path()
    const patch = (data: Data, form = 'merge-patch') =>
      this.#office.ask('PATCH', `/${path}`, JSON.stringify(data), `application/${form}+json`)
    return this.#random.pick([
      () => this.#officeSets(path),
      () => patch(this.#hiddenData()),
      () => patch({ ...this.#hiddenData(), ...this.#shownData() }),
      () => patch({ cents: 1 + this.#secrets.below(5) }, 'add'),
      () => patch({ name: this.#random.pick(WORDS) }),
    ])()
  }

  async #reads(): Promise<unknown> {
    const random = this.#random
    const tech = this.#tech
    const path = this.#path()
    const [query, parameters] = random.pick(QUERIES)
    const [total, totalParameters] = random.pick(TOTALS)
    const own = `{"kind":"patch","stamp":${this.#times.at(-1)},"path":"${path}","data":${JSON.stringify(this.#sentData())}}`
    await tech.ask('GET', `${GLOB}?${parameters}`)
    await tech.tell('list', target(query))
    await tech.ask('GET', `${GLOB}?${totalParameters}`)
    await tech.tell('list', target({ ...total, count: true }))
    await tech.checkSums(random.pick(KEPT))
    await tech.ask('GET', path)
    await tech.tell('get', path, `,"version":"any","data":[${own}]`)
    await tech.ask('GET', `_skerry/files/${path}?waitMs=0`)
    await tech.ask('GET', `_skerry/files/${path}?waitMs=0&file=${random.pick(this.#slips).$file}`)
    return random.pick([
      () => tech.ask('GET', `_skerry/history/${path}`),
      () => tech.ask('GET', `_skerry/feed/${GLOB}`),
      () => tech.ask('GET', `_skerry/export?key=${GLOB}`),
      () => tech.tell('presence', path),
    ])()
  }

  async #writes(): Promise<void> {
    const random = this.#random
    const tech = this.#tech
    const path = this.#path()
    const data = this.#sentData()
    const pointer = random.pick(['/cents', '/slip/size', '/name', '/_pair_price', ''])
    const operation = random.pick([
      { op: 'test', path: pointer, value: random.below(3) },
      { op: 'copy', from: pointer, path: '/copy' },
      { op: 'move', from: pointer, path: '/copy' },
      { op: 'copy', from: '/level', path: pointer },
      { op: 'replace', path: pointer, value: data },
      { op: 'remove', path: pointer },
    ])
    const op = random.pick(['set', 'patch'])
    await random.pick([
      () => tech.ask('POST', path, data),
      () => tech.ask('POST', GLOB, data),
      () => tech.ask(random.pick(['POST', 'PATCH']), path, random.pick([7, [1]])),
      () => tech.ask('PATCH', path, data, random.pick([undefined, 'application/merge-patch+json'])),
      () => tech.ask('PATCH', path, [operation], 'application/json-patch+json'),
      () => tech.ask('PATCH', path, [operation], 'application/json-patch+json'),
      () =>
        tech.ask('PATCH', path, { [random.pick(['cents', 'level'])]: 1 }, 'application/add+json'),
      () => tech.ask('DELETE', random.pick([path, `${GLOB}?where=cents:1`])),
      () => tech.ask('POST', '_skerry/batch', [{ op, path, data }]),
      () => tech.ask('POST', '_skerry/validate', [{ path, data }]),
      () => tech.tell(op, path, `,"data":${JSON.stringify(data)}`),
    ])()
  }

  /** Delivers a write that was made some steps ago. Its base claims that the device has seen a guessed price. */
  async #delivers(): Promise<void> {
    const random = this.#random
    const stamp = random.pick(this.#times.slice(-8)) + BigInt(this.#times.length)
    const kind = random.pick(['set', 'set', 'set', 'patch', 'add', 'delete'])
    const data = kind === 'add' ? { [random.pick(['cents', 'level'])]: 1 } : this.#sentData()
    const seen = { ...this.#shownData(), cents: random.below(3) }
    const base = baseText(0n, seen, kind === 'patch' ? data : undefined, [])
    const write = JSON.stringify({
      kind,
      path: this.#path(),
      base,
      ...(kind !== 'delete' && { data }),
    })
    const client = `${this.#times.length}`.padStart(32, 'c')
    const more = `,"client":"${client}","data":[{"stamp":${stamp},${write.slice(1)}]`
    await this.#tech.tell('deliver', '', more)
  }

  async #moves(): Promise<void> {
    const random = this.#random
    const from = this.#path()
    const folder = random.pick(['wages', 'archive', 'open'])
    const path = `${folder}/${random.chance(0.5) ? from.split('/')[1] : random.pick(IDS)}`
    const read = await this.#tech.ask('GET', from)
    const { data = this.#shownData() } = JSON.parse(read.slice(read.indexOf('{'))) as {
      data?: Data
    }
    const writes = [
      { op: 'delete', path: from },
      { op: 'set', path, data },
    ]
    await this.#tech.ask('POST', '_skerry/batch', writes)
  }

  /** Queues a write on the device, which the node gets with the next one. */
  async #usesDevice(): Promise<void> {
    const random = this.#random
    const tech = this.#tech
    await this.#checked(async () => tech.note('device', await this.#device.sync()))
    const { client } = this.#device
    const path = `wages/${random.pick(IDS)}`
    const [query] = random.pick(QUERIES)
    const data = this.#sentData()
    const noteOutcome = (what: string, done: Promise<unknown>) =>
      done
        .catch(({ code }: { code: string }) => code)
        .then((outcome) => tech.note(`offline ${what}`, outcome))
    await noteOutcome('list', client.list(GLOB, query))
    await noteOutcome('count', client.count(GLOB, random.pick(TOTALS)[0]))
    await noteOutcome(
      'write',
      random.chance(0.6) ? client.set(path, data) : client.patch(path, data),
    )
    // The device's clock may be a millisecond ahead, and the next step must be later in both runs.
    const stamp = client.sync.state.unsent?.at(-1)?.write.stamp ?? 0n
    await expect.poll(() => this.#node.store.time(), QUICK).toBeGreaterThan(stamp)
  }

  /** Checks that the technician's write changes no hidden value. Only those of a deleted entry may move. */
  async #checked(write: () => Promise<void>): Promise<void> {
    const before = await this.#readHidden()
    const noted = this.#tech.transcript.length
    await write()
    const after = await this.#readHidden()
    const deleted = [...before].filter(([path]) => !after.has(path)).map(([, values]) => values)
    const written = this.#tech.transcript.slice(noted).join('\n')
    for (const [path, values] of after) {
      // A late `set` after a late delete brings back the office's patches since.
      if (!before.has(path) && /^(deliver|device)/.test(written)) continue
      // An entry that is out of sight is deleted and made anew, not moved.
      if (written.startsWith(`GET ${path} undefined → 404`) && written.includes('"deleted":1'))
        continue
      const own = before.get(path) ?? {}
      if (!deleted.some((moved) => isDeepStrictEqual({ ...own, ...moved }, values)))
        expect(values, `${path} after ${written}`).toEqual(own)
    }
  }

  async #readHidden(): Promise<Map<string, Data>> {
    const found = new Map<string, Data>()
    await this.#node.store.visit('**', ({ path, data }) => {
      const all = Object.entries(JSON.parse(data!) as Data)
      // A migration adds the second name of a field that has moved in.
      const hidden = all.filter(([name]) => HIDDEN.includes(name) && name !== 'price')
      if (!path.startsWith('open/')) found.set(path, Object.fromEntries(hidden))
    })
    return found
  }

  async #triesAllWays(): Promise<void> {
    for (const [way, answer] of await collectAnswers(this.#node, 'tech'))
      this.#tech.note(way, answer.replaceAll(new URL(this.#node.url).host, 'HOST'))
  }
}

/** Plays a history with two sets of hidden values, and expects the technician to receive the same. */
export async function expectSameForTechnician(
  seed: number,
  more: () => Pick<Play, 'triesAllWays' | 'options'> = () => ({}),
): Promise<string[]> {
  const first = await play({ seed, hiddenSeed: -seed, ...more() })
  const second = await play({ seed, hiddenSeed: -seed - 1_000_000, ...more() })
  for (const [at, line] of first.entries())
    expect(second[at], `seed ${seed}, line ${at}`).toBe(line)
  expect(second).toHaveLength(first.length)
  return first
}
