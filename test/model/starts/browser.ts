/** The device: one storage, its tabs, and its line to the node. */
import { onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import * as current from '../../../src/client.ts'
import type { Step, TableName } from '../../../src/client/offline/storage/engine.ts'
import type { Broadcast, Globals, Platform } from '../../../src/client/platform.ts'
import { system } from '../../../src/client/system.ts'
import type { Server } from '../../../src/index.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import type { Random } from '../../../src/sim/random.ts'
import type { LinkProxy } from '../../../src/testing.ts'
import { LastingEngine } from '../../client/offline/lasting.ts'
import { KEY } from '../../client/offline/sealed.ts'
import { lineTo } from '../../client/offline/tablet.ts'
import { releasedClient } from '../../released/builds.ts'
import type { Read } from './answers.ts'
import { KEEP, model } from './app.ts'
import { TOKEN } from './office.ts'

/** Takes some turns of the event loop for each transaction, so that messages and calls arrive in between. */
class UnsteadyEngine extends LastingEngine {
  readonly #random: Random

  constructor(random: Random) {
    super()
    this.#random = random
  }

  override change<T>(names: readonly TableName[], run: Step<T>, isRepeatable?: boolean) {
    const delayed: Step<T> = async (tables) => {
      for (let turns = this.#random.pick([0, 1, 1, 2, 6]); turns > 0; turns--) await turnEnd()
      return run(tables)
    }
    return super.change(names, delayed, isRepeatable)
  }

  copy(): UnsteadyEngine {
    const copy = new UnsteadyEngine(this.#random)
    for (const [name, rows] of Object.entries(this.rows))
      for (const [key, row] of rows) copy.rows[name as TableName].set(key, row)
    return copy
  }
}

/** Holds back the messages about other tabs' saves, which makes the moment between a save and its message last. */
function delaySaves(until: Promise<void>): Globals {
  class Delayed implements Broadcast {
    readonly #channel: BroadcastChannel
    #isClosed = false

    constructor(name: string) {
      this.#channel = new BroadcastChannel(name)
    }

    postMessage(message: unknown): void {
      this.#channel.postMessage(message)
    }

    addEventListener(type: 'message', listener: (event: { data: unknown }) => void): void {
      const delayed: typeof listener = (event) =>
        void until.then(() => this.#isClosed || listener(event))
      const isOfSaves = this.#channel.name.endsWith('\nentries')
      this.#channel.addEventListener(type, isOfSaves ? delayed : listener)
    }

    close(): void {
      this.#isClosed = true
      this.#channel.close()
    }
  }
  return new Proxy(system.globals, {
    get: (globals, name: keyof Globals) => (name === 'BroadcastChannel' ? Delayed : globals[name]),
  })
}

/** Lets the saves and builds that follow a short pause take place within a brief visit. */
const afterShorterPause: Platform['after'] = (delayMs, callback) =>
  system.after(delayMs <= 250 ? delayMs / 50 : delayMs, callback)

/**
 * A tab that is `cut off` never connects, and gets its news from the saves of the others. A `late` one connects after
 * they have caught up. A `slow` one is late too, and hears of their saves only after its own catch-up.
 */
export type TabKind = 'current' | '0.9.0' | 'cut off' | 'late' | 'slow'

export function isLate({ kind }: Pick<Tab, 'kind'>): boolean {
  return kind === 'late' || kind === 'slow'
}

export interface Tab {
  readonly name: string
  readonly kind: TabKind
  readonly client: current.Client
  /** Lets a slow tab get the messages of the others. */
  readonly hear: () => void
  /** The paths of other tabs' writes, of which this one may not have heard yet. */
  readonly unheard: Set<string>
  /** The paths of this tab's running write. Its reads show that at once, and its watches by the end of the call. */
  readonly writing: Set<string>
  readonly watches: Map<current.Watch<unknown, current.ClientError>, Read>
}

export class Browser {
  readonly tabs: Tab[] = []
  isOnline = true
  /** The most by which the device's estimate of the node's clock is behind. */
  clockLagMs = 0
  readonly #name = crypto.randomUUID()
  /** The engines draw in an order that depends on timing, so the tabs have a generator of their own. */
  readonly #pace: Random
  readonly #random: Random
  readonly #line: LinkProxy
  readonly #lateLine: LinkProxy
  readonly #deadLine: LinkProxy
  readonly #isEncrypted: boolean
  #engines = new Map<string, UnsteadyEngine>()
  #opened = 0

  constructor(random: Random, [line, lateLine, deadLine]: LinkProxy[], isEncrypted: boolean) {
    this.#random = random
    this.#pace = random.fork()
    this.#line = line!
    this.#lateLine = lateLine!
    this.#deadLine = deadLine!
    this.#deadLine.cut()
    this.#isEncrypted = isEncrypted
    onTestFinished(() => this.close())
  }

  static async open(random: Random, node: Server, isEncrypted: boolean): Promise<Browser> {
    return new Browser(random, await Promise.all([node, node, node].map(lineTo)), isEncrypted)
  }

  /** Late tabs stay offline until {@link Browser.connectLateTabs}. */
  setOnline(isOnline: boolean): void {
    this.isOnline = isOnline
    this.#lateLine.cut()
    if (isOnline) this.#line.heal()
    else this.#line.cut()
  }

  connectLateTabs(): void {
    this.#lateLine.heal()
  }

  async openTab(kind: TabKind): Promise<Tab> {
    const engines = this.#engines
    let dialedAtMs: number | undefined
    class Timed extends WebSocket {
      constructor(url: string, protocols?: string[]) {
        super(url, protocols)
        dialedAtMs = Date.now()
      }
    }
    const options = {
      WebSocket: Timed,
      token: TOKEN,
      offline: this.#name,
      keep: KEEP,
      storage: async (name: string) =>
        engines.getOrInsertComputed(name, () => new UnsteadyEngine(this.#random)),
      ...(this.#isEncrypted && { encryption: KEY }),
    }
    const ownLine = isLate({ kind }) ? this.#lateLine : this.#line
    const { url } = kind === 'cut off' ? this.#deadLine : ownLine
    const { promise: isHearing, resolve: hear } = Promise.withResolvers<void>()
    const platform = {
      ...system,
      ...(kind === 'slow' && { globals: delaySaves(isHearing) }),
      ...(this.#pace.chance(0.6) && { after: afterShorterPause }),
    }
    const client =
      kind === '0.9.0'
        ? (await releasedClient('c1dcbf44')).connect(url, options)
        : new current.Client(url, { ...options, model: model as never }, platform)
    // The estimate is off by at most half of a round trip, which is made before the tab is online.
    client.sync.subscribe(({ online }) => {
      if (!online || dialedAtMs === undefined) return
      const earlierMs = this.tabs.length > 1 ? this.clockLagMs : 0
      this.clockLagMs = Math.max(earlierMs, 2 + (Date.now() - dialedAtMs) / 2)
      dialedAtMs = undefined
    })
    const name = `tab ${++this.#opened} (${kind})`
    const tab: Tab = {
      name,
      kind,
      client,
      hear,
      unheard: new Set(),
      writing: new Set(),
      watches: new Map(),
    }
    this.tabs.push(tab)
    return tab
  }

  async closeTab(tab: Tab): Promise<void> {
    this.tabs.splice(this.tabs.indexOf(tab), 1)
    await tab.client.close()
  }

  async close(): Promise<void> {
    await Promise.all(this.tabs.splice(0).map(({ client }) => client.close()))
  }

  /** Goes on with the storage as it is now, without what the tabs would save when they close. */
  kill(): Promise<void> {
    this.#engines = new Map([...this.#engines].map(([name, engine]) => [name, engine.copy()]))
    return this.close()
  }

  /** Returns all rows with saved entries as text. It is empty under encryption. */
  async dumpEntries(): Promise<string> {
    const engine = this.#engines.get(`skerry ${this.#name}`)
    const rows = await engine?.read(['copies'], ({ copies }) => copies.all())
    return JSON.stringify(rows ?? [], (_, value: unknown) =>
      typeof value === 'bigint' ? '' : value,
    )
  }
}
