import { cpSync } from 'node:fs'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { releasedBuild } from '../released/builds.ts'
import { firstSeed, runCount } from '../support/tiers.ts'
import { type Call, type Data, outcomesOf, type State, type Write } from './model.ts'

// An office, two shops and a back room write one after another, linked or not. Once they are linked again, each must
// show what the model makes of the same writes in one place. Old tills sell `crates`, which a filter takes off `left`.
// Exports are carried from node to node, and a tablet wanders among them.

const PATH = 'stock/shirt'
const SEED = firstSeed()
const RUNS = runCount(1, { soak: 5 })

function write(_path: string, data: unknown) {
  const { crates = 0, ...rest } = data as { crates?: number; left: number }
  return { ...rest, left: rest.left + crates }
}

class Machine {
  readonly id: string
  create: typeof createServer
  data = scratchDir()
  server!: Server
  /** True once it has lost its disk. A device follows a node that was rolled back. */
  hasGoneBack = false

  constructor(id: string, create = createServer) {
    this.id = id
    this.create = create
    onTestFinished(() => this.server?.close())
  }

  async start(options: ServerOptions = {}): Promise<void> {
    await this.server?.close()
    const { id, data } = this
    this.server = await this.create({
      id,
      data,
      port: 0,
      filters: { [PATH]: { write } },
      ...options,
    })
    await this.server.listen()
  }
}

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom(
      ...'sale sale sale sale sale size size till till again key retry price check'.split(' '),
      ...'crates crates carry tablet tablet'.split(' '),
    ),
    at: fc.nat(3),
    n: fc.integer({ min: 1, max: 99 }),
  }),
  { minLength: 40, maxLength: 40 },
)
type Step = typeof steps extends fc.Arbitrary<(infer T)[]> ? T : never

interface KeyedSale {
  readonly send: (at: Machine) => Promise<unknown>
  /** The node that took it, if a stocktake may have erased its row before any other node saw the key. */
  readonly onlyAt: Machine | undefined
}

class Fleet {
  readonly #machines: readonly Machine[]
  readonly #sales: ((at: Machine) => Promise<unknown>)[] = []
  #keyed: KeyedSale[] = []
  readonly #tablet = scratchDir()
  #model: State = new Map()

  constructor(machines: readonly Machine[]) {
    this.#machines = machines
  }

  /** Plays the steps with a stocktake among them. Tills deliver at the end. */
  async trade(all: readonly Step[]): Promise<void> {
    const deliveries: (() => Promise<unknown>)[] = []
    const stocktake = all[0]!.n % 30
    for (const [place, { kind, at: number, n }] of all.entries()) {
      const at = this.#machines[number]!
      if (place === stocktake) await this.write(at, 'patch', { left: 500 })
      if (kind === 'price') await this.write(at, 'patch', { price: n })
      else if (kind === 'size') await this.write(at, 'add', { sizes: { m: -n } })
      else if (kind === 'check') await this.write(at, 'patch', { sizes: { [`s${n % 3}`]: n } })
      else if (kind === 'key') await this.#sellWithKey(at, n, place < stocktake)
      else if (kind === 'retry') await this.#keyed[n % this.#keyed.length]?.send(at)
      else if (kind === 'carry') await carry(this.#machines[n % 4]!, at)
      else if (kind === 'tablet' && !at.hasGoneBack) await this.#visit(at, n)
      else if (kind === 'crates' && n % 2 === 0) {
        await this.#record({ op: 'add', path: PATH, data: { left: -n } })
        await at.server.state.add(PATH, { crates: -n })
      } else if (kind === 'till' || kind === 'crates') {
        const deliver = await this.#sellOffline(n, kind === 'till' ? 'left' : 'crates')
        deliveries.push(() => deliver(at))
      } else if (kind === 'again' && this.#sales.length > 0) {
        const deliver = this.#sales.at(-1 - (n % Math.min(3, this.#sales.length)))!
        deliveries.push(() => deliver(at))
      } else await this.write(at, 'add', { left: -n })
    }
    for (const deliver of deliveries) await deliver()
  }

  async write({ server }: Machine, op: 'set' | 'patch' | 'add', data: Data): Promise<void> {
    await this.#record({ op, path: PATH, data })
    await server.state[op](PATH, data as never)
  }

  /** A retry counts once only if some node still has its key, so the keys that may be lost are not retried. */
  replaceDisk(machine: Machine, data: string): void {
    machine.data = data
    machine.hasGoneBack = true
    this.#keyed = this.#keyed.filter(({ onlyAt }) => onlyAt !== machine)
  }

  /** Sells single pieces, a hundred at once. */
  async rush({ server }: Machine, pieces: number): Promise<void> {
    await this.#record({ op: 'add', path: PATH, data: { left: -pieces } })
    const sale = { op: 'add', path: PATH, data: { left: -1 } } as const
    for (let sold = 0; sold < pieces; sold += 100)
      await server.state.batch(Array<typeof sale>(100).fill(sale))
  }

  /** The tablet changes to a node. It must show all that it has written elsewhere, and then writes more. */
  async #visit({ server }: Machine, n: number): Promise<void> {
    const options = { WebSocket, offline: 'tablet', directory: this.#tablet, keep: ['stock/*'] }
    // A client with several addresses expects to change nodes. Both lead to this one, however slowly it answers.
    const tablet = connect([server.url, server.url.replace('127.0.0.1', 'localhost')], options)
    try {
      await tablet.sync.caughtUp()
      const own = (data: unknown) => [(data as Data)['visits'], (data as Data)['note']]
      expect(own((await tablet.get(PATH))!.data)).toEqual(own(this.#model.get(PATH)!.data))
      for (const [op, data] of [
        ['add', { visits: 1 }],
        ['patch', { note: n }],
      ] as const) {
        await this.#record({ op, path: PATH, data })
        await tablet[op](PATH, data)
      }
      await tablet.sync.caughtUp()
    } finally {
      await tablet.close()
    }
  }

  async #sellWithKey(at: Machine, n: number, isBeforeStocktake: boolean): Promise<void> {
    const time = await this.#record({ op: 'add', path: PATH, data: { left: -n } })
    const headers = {
      'content-type': 'application/add+json',
      'idempotency-key': `${time}`,
    }
    const request = { method: 'PATCH', headers, body: `{"left":${-n}}` }
    const send = async ({ server }: Machine) => {
      expect((await fetch(`${server.url}/${PATH}`, request)).status).toBe(200)
    }
    this.#keyed.push({ send, onlyAt: isBeforeStocktake ? at : undefined })
    await send(at)
  }

  async #sellOffline(n: number, name: string) {
    const stamp = await this.#record({ op: 'add', path: PATH, data: { left: -n } })
    const till = `${this.#sales.length}`.padStart(32, '0')
    const sale = { kind: 'add', path: PATH, data: `{"${name}":${-n}}`, stamp } as const
    this.#sales.push(({ server }) => server.state.text.deliver(till, [sale]))
    return this.#sales.at(-1)!
  }

  /** Applies a write to the model, and resolves to a time that is later than all writes before, by all clocks. */
  async #record(command: Write): Promise<bigint> {
    this.#model = outcomesOf(this.#model, { command } as Call)[0]!.state
    const times = () => this.#machines.map(({ server }) => server.store.time())
    const later = times().reduce((a, b) => (a > b ? a : b)) + 1_000_000n
    await expect.poll(() => times().every((time) => time > later), { interval: 1 }).toBe(true)
    return later
  }

  async agrees(when: string): Promise<void> {
    const shown = async () => {
      const entries = await Promise.all(this.#machines.map(({ server }) => server.state.get(PATH)))
      return [
        new Set(entries.map((entry) => entry?.version)).size,
        ...entries.map((entry) => entry?.data),
      ]
    }
    await expect
      .poll(shown, { message: when })
      .toEqual([1, ...this.#machines.map(() => this.#model.get(PATH)!.data)])
  }
}

async function carry(from: Machine, to: Machine): Promise<void> {
  const body = await (await fetch(`${from.server.url}/_skerry/export?members=true`)).text()
  const imported = await fetch(`${to.server.url}/_skerry/import`, { method: 'POST', body })
  expect(await imported.json()).not.toHaveProperty('skipped')
}

async function open(old?: 'office' | 'south') {
  const { createServer: released } = await releasedBuild('c1dcbf44')
  const machines = ['office', 'north', 'south', 'back-room'].map(
    (id) => new Machine(id, id === old ? released : createServer),
  )
  const [office, north, south, backRoom] = machines as [Machine, Machine, Machine, Machine]
  await Promise.all([office.start(), backRoom.start()])
  const restart = (isLinked: boolean) =>
    Promise.all([
      north.start({
        peers: [backRoom.server.url],
        ...(isLinked && { leader: office.server.url }),
      }),
      south.start(isLinked ? { leader: office.server.url } : {}),
    ])
  const fleet = new Fleet(machines)
  const link = (when: string) => restart(true).then(() => fleet.agrees(when))
  await restart(true)
  await fleet.write(office, 'set', { price: 1, left: 1000, sizes: { m: 1000 } })
  await fleet.agrees('at first')
  return { office, south, backRoom, fleet, link, cut: () => restart(false) }
}

const seeds = Array.from({ length: RUNS }, (_, run) => SEED + run)

test.each(seeds)(
  'counters stay exact through an upgrade, an import and a restore, seed %i',
  { timeout: 300_000 },
  async (seed) => {
    const days = await fc.sample(fc.noBias(steps), { seed, numRuns: 5 })
    const { office, south, fleet, link, cut } = await open('south')
    const day = async (when: string, morning?: () => Promise<unknown>) => {
      await cut()
      await morning?.()
      await fleet.trade(days.pop()!)
      await link(when)
    }
    await day('with a shop of 0.9.0')
    const backup = scratchDir()
    await south.server.close()
    cpSync(south.data, backup, { recursive: true })
    south.create = createServer
    await day('after its upgrade')
    const body = await (await fetch(`${office.server.url}/_skerry/export`)).text()
    await fleet.trade(days.pop()!)
    await fleet.agrees('while linked')
    fleet.replaceDisk(south, scratchDir())
    await day('after an import', async () => {
      const imported = await fetch(`${south.server.url}/_skerry/import`, { method: 'POST', body })
      expect(imported.status).toBe(200)
    })
    fleet.replaceDisk(south, backup)
    await day('after a restore')
  },
)

test.each(seeds)(
  'additions add up through an office of 0.9.0, seed %i',
  { timeout: 300_000 },
  async (seed) => {
    const [first, second] = await fc.sample(fc.noBias(steps), { seed, numRuns: 2 })
    const { fleet, link, cut } = await open('office')
    await fleet.trade(first!)
    await fleet.agrees('while linked')
    await cut()
    await fleet.trade(second!)
    await link('after a cut')
  },
)

test('a stocktake is exact though a shop sells more than a ledger holds before it hears of it', async () => {
  const { office, backRoom, fleet, link, cut } = await open()
  await cut()
  await fleet.rush(backRoom, 300)
  await fleet.write(office, 'patch', { left: 50_000 })
  await fleet.rush(backRoom, 7500)
  await backRoom.start()
  await link('after a busy day')
  expect(office.server.status().inDoubt).toEqual([])
})
