/** Devices that read and write through cuts, reloads and changes of node, while the link between the nodes stalls. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect } from 'vitest'
import type { ClientError, ClientOptions, Entry } from '../../src/client.ts'
import { Cutter } from '../browser/cutter.ts'
import { byTier } from '../support/tiers.ts'
import { CALLERS, mapWrites, SocketCaller } from './callers.ts'
import { type Command, isRead, type Read, type Write } from './model.ts'
import { Node } from './node.ts'
import { commands, reads, weighted } from './programs.ts'
import type { Action, Run, Step } from './run.ts'
import { modelTest } from './scene.ts'

const READS = await fc.sample(fc.noBias(reads), { seed: 1, numRuns: 12 })
const WATCHES: Read[] = [
  { op: 'get', path: 'shared/a' },
  { op: 'list', path: 'shared/*', query: { where: { n: { lt: 3 } } } },
  { op: 'list', path: 'shared/*', query: { orderBy: 'n', limit: 2 } },
]

const entriesIn = (value: unknown) => [value ?? []].flat() as Entry[]
const plain = (value: unknown) =>
  entriesIn(value).map(({ path, created, updated, data }) => ({ path, created, updated, data }))

class Tablet extends SocketCaller {
  /** The versions that this device has shown after a newer one. */
  readonly steppedBack: string[] = []
  readonly #newest = new Map<string, bigint>()
  readonly #watched = new Map<Read, unknown>()
  readonly #options: ClientOptions
  readonly #run: Run
  readonly #urls: string[]
  #reloaded = Promise.resolve()

  constructor(name: string, node: Node, run: Run, keep: string[]) {
    const options = { offline: name, directory: mkdtempSync(join(tmpdir(), 'skerry-model-')), keep }
    super(name, node, options)
    this.#options = options
    this.#run = run
    this.#urls = [...new Set([node, ...run.nodes])].map(({ url }) => url)
    this.#watchAll()
  }

  override async perform(command: Command): Promise<unknown> {
    await this.#reloaded
    this.#run.disturbed.add(this)
    const { client } = this
    const before = new Map(this.#newest)
    const result = await super.perform(command).catch((error: ClientError) => {
      // A reload may close the storage under a write.
      throw client === this.client ? error : Object.assign(error, { status: 503 })
    })
    if (isRead(command) && command.op !== 'count') this.#saw(result, before)
    return result
  }

  reload(moves: boolean): Promise<void> {
    return (this.#reloaded = this.#reloaded.then(async () => {
      this.cut()
      await this.client.close()
      if (moves) this.#urls.reverse()
      this.client = this.connect(this.#urls, this.#options)
      this.#watchAll()
    }))
  }

  override async settle(): Promise<void> {
    this.isAway = false
    await this.client.sync.caughtUp()
    // A retry of a refused write would change the nodes while they are compared.
    await this.client.sync.dismiss('**', 'refused')
    if (this.client.sync.state.pending > 0) await this.settle()
  }

  /** Compares the watches with the node, and then all reads of a kept glob after a reload without a network. */
  async compare(): Promise<void> {
    const onNode = async ({ op, path, query }: Read) => plain(await this.node.call(op, path, query))
    await this.settle()
    for (const read of this.#watched.keys())
      await expect
        .poll(() => plain(this.#watched.get(read)), { interval: 5 })
        .toEqual(await onNode(read))
    if (this.#options.keep!.length === 0) return
    this.isAway = true
    await this.reload(false)
    for (const read of READS.map((each) => this.#run.wire.request(each) as Read))
      expect(plain(await this.perform(read)), this.name).toEqual(await onNode(read))
    this.isAway = false
    await this.reload(false)
  }

  override async close(): Promise<void> {
    await super.close()
    rmSync(this.#options.directory!, { recursive: true, maxRetries: 3 })
  }

  #watchAll(): void {
    this.#watched.clear()
    for (const read of WATCHES.map((each) => this.#run.wire.request(each) as Read)) {
      const show = (value: unknown) => {
        this.#watched.set(read, value)
        this.#saw(value, this.#newest)
      }
      show(undefined)
      this.watch(read, show, (error) => this.steppedBack.push(String(error)))
    }
  }

  /** @param before the newest timestamps that were shown when the read began */
  #saw(value: unknown, before: ReadonlyMap<string, bigint>): void {
    for (const { path, created, updated } of entriesIn(value).filter(({ pending }) => !pending)) {
      const timestamp = created > updated ? created : updated
      if (timestamp < (before.get(path) ?? 0n))
        this.steppedBack.push(`${path}: ${timestamp} after ${before.get(path)}`)
      if (timestamp > (this.#newest.get(path) ?? 0n)) this.#newest.set(path, timestamp)
    }
  }
}

const withShortText = (write: Write): Write =>
  write.data?.['text'] ? { ...write, data: { ...write.data, text: 10 } } : write

let link: Cutter
const tabletsOf = ({ callers }: Run) => callers.filter((caller) => caller instanceof Tablet)

function onTablet(op: string, play: (tablet: Tablet) => Promise<void> | void): Action {
  return { op, play: (run, caller) => play(caller instanceof Tablet ? caller : tabletsOf(run)[0]!) }
}

const faults = fc.constantFrom<Action>(
  onTablet('cut', (tablet) => tablet.cut()),
  onTablet('reload', (tablet) => tablet.reload(false)),
  onTablet('go to the other node', (tablet) => tablet.reload(true)),
  { op: 'stall the link', play: () => link.stall() },
)

const keeping = (name: string, node: Node, run: Run) =>
  new Tablet(name, node, run, [`${run.wire.prefix}*/*`])

modelTest(
  'a device never shows an older version, and a kept glob answers offline as the node would',
  {
    runs: byTier(1, { long: 2, soak: 2 }),
    async nodes() {
      const office = await Node.open()
      link = await Cutter.open(office.port)
      return [office, await Node.open({ leader: `http://${link.host}` })]
    },
    callers: {
      keeping,
      reading: (...given) => new Tablet(...given, []),
      embedded: CALLERS.embedded,
    },
    prepare: async (run) => run.callers.push(keeping('tablet', run.nodes[1]!, run)),
    steps: weighted<Step['does']>(
      [3, commands.map((command) => mapWrites(command, withShortText))],
      [1, faults],
    ),
    async settle(run) {
      // Each device meets both nodes while they may still differ.
      for (const tablet of tabletsOf(run)) await tablet.reload(true).then(() => tablet.settle())
      link.mend()
      const areInStep = async () => {
        const [one, other] = await Promise.all(
          run.nodes.map((node) => node.call('list', `${run.wire.prefix}*/*`)),
        )
        expect(plain(one)).toEqual(plain(other))
        return true
      }
      await expect.poll(areInStep, { interval: 10 }).toBe(true)
      for (const tablet of tabletsOf(run)) await tablet.compare()
    },
    check: (run) => expect(tabletsOf(run).flatMap(({ steppedBack }) => steppedBack)).toEqual([]),
  },
)
