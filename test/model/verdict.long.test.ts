import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer as listen, type Socket } from 'node:net'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import type { Server, ServerOptions } from '../../src/index.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { runningNode } from '../server/running.ts'
import { firstSeed, runCount } from '../support/tiers.ts'

// An office, two shops and a back room sell, take photos and meet faults. Whenever `skerry status` at the office says
// that all is well and in sync, all connections are paused, and the data is compared. An operator who then follows the
// findings must get that verdict back.

const SEED = firstSeed()
const RUNS = runCount(1, { soak: 5 })
const WELL = 'All is well. All 4 nodes are linked and in step.\n'
const MAX_FILE_BYTES = 50_000
const tokenOf = (name: string) => `${name}-0123456789abcdef`

/** The machine's own clock and timers, but tombstones go within a second. */
const env = {
  ...machineEnv,
  setTimer(delayMs: number, callback: () => void) {
    const isCollection = delayMs > 30_000 && delayMs < 90_000 && delayMs !== 60_000
    return machineEnv.setTimer(isCollection ? delayMs / 100 : delayMs, callback)
  },
}

/** A line with a delay, so that something is on its way when the status is asked. It can be cut, or hold its bytes. */
class Line {
  target = 0
  isCut = false
  held: Promise<void> | undefined
  readonly #sockets = new Set<Socket>()
  readonly #server = listen({ noDelay: true }, (near) => {
    if (this.isCut) return void near.destroy()
    const far = connect({ port: this.target, host: '127.0.0.1', noDelay: true })
    this.#carry(near, far)
    this.#carry(far, near)
  })

  async open(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => {
      this.#server.close()
      this.cut()
    })
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  cut(): void {
    this.isCut = true
    for (const socket of this.#sockets) socket.destroy()
  }

  #carry(from: Socket, to: Socket): void {
    let queue: Promise<unknown> = Promise.resolve()
    this.#sockets.add(from)
    from.on('error', () => to.destroy())
    from.on('close', () => this.#sockets.delete(from) && to.destroy())
    from.on('data', (bytes) => {
      const due = new Promise((resolve) => setTimeout(resolve, 15))
      queue = queue
        .then(() => due)
        .then(() => this.held)
        .then(() => to.write(bytes))
    })
  }
}

class Machine {
  readonly id: string
  readonly options: ServerOptions
  /** The lines that lead to this machine. */
  readonly lines: Line[] = []
  data = scratchDir()
  backup: string | undefined
  server!: Server

  constructor(id: string, options: ServerOptions) {
    this.id = id
    this.options = options
  }

  async start(more: ServerOptions = {}): Promise<void> {
    await this.server?.close()
    const { id, data } = this
    this.server = await runningNode(
      { id, data, memory: false, feedKeepMs: 0, ...Object.assign(this.options, more) },
      env,
    )
    for (const line of this.lines) line.target = Number(new URL(this.server.url).port)
  }

  async restore(): Promise<void> {
    if (this.backup === undefined) return
    await restoreBackup(this.backup, (this.data = scratchDir()))
    await this.start()
  }

  async entries(glob: string): Promise<Record<string, unknown>> {
    const headers = { authorization: `Bearer ${tokenOf('operator')}` }
    const answer = await fetch(`${this.server.url}/${glob}`, { headers })
    const entries = (await answer.json()) as { path: string; data: unknown }[]
    return Object.fromEntries(entries.map(({ path, data }) => [path, data]))
  }

  has(file: string): boolean {
    const path = join(this.data, 'files', file)
    return (
      existsSync(path) && createHash('sha256').update(readFileSync(path)).digest('hex') === file
    )
  }
}

const WRITES = 'price price unprice unprice sale sale photo photo large count count'.split(' ')
const FAULTS =
  'cut rights token limit backup restore restoreOffice emptyOffice forget retire mend mend'.split(
    ' ',
  )
const steps = fc.array(
  fc.record({
    write: fc.constantFrom(...WRITES),
    fault: fc.constantFrom(...FAULTS),
    n: fc.nat(99),
  }),
  { minLength: 16, maxLength: 16 },
)
type Step = typeof steps extends fc.Arbitrary<(infer T)[]> ? T : never

class Fleet {
  wellVerdicts = 0
  readonly failures: unknown[] = []
  readonly #folder = scratchDir()
  readonly #office = new Machine('office', { tokenFile: join(this.#folder, 'tokens.json') })
  /** North has a limited token. South has a full one, and a back room behind it. */
  readonly #shops: Machine[] = []
  readonly #lines: Line[] = []
  /** The originals of the photos, by the path of their sale. */
  readonly #photos = new Map<string, Buffer>()
  #sales = 0

  get #all(): Machine[] {
    return [this.#office, ...this.#shops]
  }

  async start(): Promise<void> {
    this.#writeTokens(['write', 'delete', 'read'])
    for (const id of ['north', 'south', 'back']) {
      const line = new Line()
      this.#lines.push(line)
      ;(id === 'back' ? this.#shops[1]! : this.#office).lines.push(line)
      const keys = [
        { path: 'prices/*', direction: 'pull' },
        { path: id === 'north' ? 'north/*' : 'south/*', direction: 'push' },
        { path: 'stock/*' },
      ] as const
      this.#writeToken(id, id)
      const token = id === 'back' ? {} : { peerTokenFile: join(this.#folder, id) }
      this.#shops.push(new Machine(id, { leader: await line.open(), keys: [...keys], ...token }))
    }
    for (const machine of this.#all) await machine.start()
    await this.#office.server.state.set('stock/lamp', { left: 1000 })
    await this.mend()
    await this.#backUp()
  }

  async play({ write, fault, n }: Step): Promise<void> {
    await this.#meet(fault, n)
    await this.#write(write, n)
    await this.#judge()
  }

  /** Ends all faults, and does what the findings advise until all is well. */
  async mend(): Promise<void> {
    const office = this.#office
    for (const line of this.#lines) line.isCut = false
    this.#writeTokens(['write', 'delete', 'read'])
    this.#writeToken('north', 'north')
    if (office.options.maxFileBytes === MAX_FILE_BYTES) await office.start({ maxFileBytes: 1e6 })
    const followAdvice = async (): Promise<string> => {
      const said = await this.#judge()
      for (const machine of this.#all) await this.#advise(machine)
      return said
    }
    await expect.poll(followAdvice, { timeout: 90_000, interval: 200 }).toBe(WELL)
  }

  async #advise(machine: Machine): Promise<void> {
    const { server } = machine
    const kinds = server.status().fleet[0]!.findings!.map(({ kind }) => kind)
    if (kinds.includes('withheld')) await this.#ask(machine, 'withheld', '--release', '--all')
    if (kinds.includes('in-doubt')) await server.state.set('stock/lamp', { left: 500 })
    if (kinds.includes('began-empty')) await this.#ask(machine, 'recover', '--done')
    if (kinds.includes('leader-lacks')) {
      const leader = machine.id === 'back' ? this.#shops[1]! : this.#office
      await this.#ask(leader, 'recover', '--from', machine.id)
    }
    if (kinds.includes('lost-files')) await this.#putLostFiles(machine)
    // A quarter of an hour without a cut would do the same.
    if (kinds.includes('flapping')) await machine.start()
  }

  /** Puts only the photos that no machine has, so that a false finding stays. */
  async #putLostFiles(machine: Machine): Promise<void> {
    const { findings } = machine.server.status().fleet[0]!
    for (const path of findings!.find(({ kind }) => kind === 'lost-files')?.paths ?? []) {
      const bytes = this.#photos.get(path)!
      const file = createHash('sha256').update(bytes).digest('hex')
      if (this.#all.some((each) => each.has(file))) continue
      writeFileSync(join(this.#folder, file), bytes)
      await this.#ask(machine, 'file', 'put', join(this.#folder, file), '--path', path)
    }
  }

  async #write(kind: string, n: number): Promise<void> {
    const { state } = this.#office.server
    const shop = this.#shops[n % 3]!
    const sale = `${shop.id === 'north' ? 'north' : 'south'}/${this.#sales++}`
    if (kind === 'price') await state.set(`prices/${n % 4}`, n)
    if (kind === 'unprice') {
      const [path] = Object.keys(await this.#office.entries('prices/*'))
      await (path === undefined ? state.set('prices/0', n) : state.delete(path))
    }
    if (kind === 'sale') await shop.server.state.set(sale, { n })
    if (kind === 'count' && 'stock/lamp' in (await shop.entries('stock/*')))
      await shop.server.state.add('stock/lamp', { left: -1 })
    if (kind !== 'photo' && kind !== 'large') return
    const bytes = randomBytes(kind === 'large' ? 4 * MAX_FILE_BYTES : 2000)
    this.#photos.set(sale, bytes)
    await shop.server.state.set(sale, { photo: await shop.server.putFile(new Blob([bytes])) })
  }

  async #meet(fault: string, n: number): Promise<void> {
    const [office, shop] = [this.#office, this.#shops[n % 3]!]
    if (fault === 'cut') this.#lines[n % 3]!.cut()
    if (fault === 'rights') {
      this.#writeTokens(['write', 'read'])
      await office.start()
    }
    if (fault === 'token') {
      this.#writeToken('north', 'stranger')
      await this.#shops[0]!.start()
    }
    if (fault === 'limit') await office.start({ maxFileBytes: MAX_FILE_BYTES })
    if (fault === 'backup') await this.#backUp()
    if (fault === 'restore') await shop.restore()
    if (fault === 'restoreOffice') await office.restore()
    if (fault === 'emptyOffice') {
      office.data = scratchDir()
      await office.start()
    }
    if (fault === 'forget') {
      // This stands for an absence of more than 30 days.
      this.#lines[0]!.cut()
      await this.#ask(office, 'forget', 'north')
    }
    if (fault === 'retire') await this.#retire(this.#shops[0]!)
    if (fault === 'mend') await this.mend()
  }

  async #retire(shop: Machine): Promise<void> {
    await this.#write('large', 0)
    const { code } = await this.#ask(this.#office, 'retire', shop.id, '--max-wait-ms', '1500')
    if (code !== 0) return
    await this.#whileHeld(() => this.#expectNothingOnlyAt(shop))
    shop.data = scratchDir()
    shop.backup = undefined
    await shop.start()
  }

  async #judge(): Promise<string> {
    const { stdout } = await this.#ask(this.#office, 'status', '--check')
    if (stdout !== WELL) return stdout
    this.wellVerdicts++
    await this.#whileHeld(async () => {
      for (const shop of this.#shops) {
        for (const glob of ['prices/*', 'stock/*'])
          expect(await shop.entries(glob), `${glob} at ${shop.id}`).toEqual(
            await this.#office.entries(glob),
          )
        await this.#expectNothingOnlyAt(shop)
      }
    })
    return stdout
  }

  async #expectNothingOnlyAt(shop: Machine): Promise<void> {
    const glob = shop.id === 'north' ? 'north/*' : 'south/*'
    const sales = await shop.entries(glob)
    expect(await this.#office.entries(glob), `the sales of ${shop.id}`).toMatchObject(sales)
    const files = JSON.stringify(sales).match(/[0-9a-f]{64}/g) ?? []
    const lost = files.filter((file) => shop.has(file) && !this.#office.has(file))
    expect(lost, `the photos of ${shop.id}`).toEqual([])
  }

  async #whileHeld(compare: () => Promise<void>): Promise<void> {
    let release = (): void => undefined
    const held = new Promise<void>((resolve) => (release = resolve))
    for (const line of this.#lines) line.held = held
    // Remember a failure, since the polling of `mend` would swallow it.
    await compare().catch((error: unknown) => this.failures.push(error))
    release()
  }

  async #backUp(): Promise<void> {
    for (const machine of this.#all) await machine.server.backupTo((machine.backup = scratchDir()))
  }

  #ask({ server }: Machine, ...args: string[]) {
    return run([...args, '--url', server.url, '--token', tokenOf('operator')])
  }

  #writeToken(shop: string, name: string): void {
    writeFileSync(join(this.#folder, shop), tokenOf(name), { mode: 0o600 })
  }

  /** @param verbs what north may do with its sales */
  #writeTokens(verbs: string[]): void {
    const all = [{ verbs: ['read', 'write', 'delete', 'admin'] }]
    const north = [
      { verbs: ['admin'], paths: ['link'] },
      { verbs: ['read'], paths: ['prices/*'] },
      { verbs: ['read', 'write', 'delete'], paths: ['stock/*'] },
      { verbs, paths: ['north/*'] },
    ]
    const tokens = Object.entries({ operator: all, south: all, north }).map(
      ([name, permissions]) => {
        return { name, token: tokenOf(name), rights: permissions }
      },
    )
    writeFileSync(join(this.#folder, 'tokens.json'), JSON.stringify({ tokens }), { mode: 0o600 })
  }
}

test.for(Array.from({ length: RUNS }, (_, run) => SEED + run))(
  'a fleet that is called well and in step has equal data, and none of it only at a shop: seed %d',
  { timeout: 400_000 },
  async (seed) => {
    const fleet = new Fleet()
    await fleet.start()
    const [program] = await fc.sample(steps, { seed, numRuns: 1 })
    for (const [at, step] of program!.entries()) {
      await fleet.play(step)
      expect(fleet.failures, `after ${JSON.stringify(program!.slice(0, at + 1))}`).toEqual([])
    }
    await fleet.mend()
    // In a sound fleet, each write is still on its way when the status is asked.
    for (const [n, write] of WRITES.entries()) await fleet.play({ write, fault: 'none', n })
    expect(fleet.failures).toEqual([])
    expect(fleet.wellVerdicts).toBeGreaterThan(5)
  },
)
