import { backoffSpanMs } from '../../core/backoff.ts'
import type { Count, Found } from '../../core/query/options.ts'
import { patternOf } from '../../core/query/target.ts'
import type { Hello, NodeTokens } from '../connection.ts'
import type { Entry } from '../entry.ts'
import { type ClientError, clientError } from '../error.ts'
import { readOf } from '../find.ts'
import type { SharedWatch } from '../shared-watch.ts'
import { delivered, type Undone } from '../status.ts'
import {
  assertSendable,
  batchJson,
  type Draft,
  type WriteOptions,
  type Written,
} from '../writes.ts'
import { storageError } from './error.ts'
import type { OfflineHost } from './host.ts'
import type { Replica } from './replica/replica.ts'
import type { Device } from './session/device.ts'
import type { UserSession } from './session/user-session.ts'
import type { EraseOptions } from './session/user-storage.ts'
import { Timer } from './timer.ts'

/**
 * A client's reads and writes in offline mode. It keeps them in the order of their calls, while the {@link Device} that
 * does the work is loaded on demand. `README.md` explains the states.
 */
export class Offline {
  readonly #host: OfflineHost
  readonly #firstToken: Promise<NodeTokens | undefined>
  readonly #retryTimer: Timer
  /** Resolves once the code is loaded and the first token is known. Undefined after a failure. */
  #starting: Promise<Device> | undefined
  #failedStarts = 0
  #identified!: { resolve(tokens: NodeTokens | undefined): void; reject(error: ClientError): void }
  #device: Device | undefined
  /** The newest tokens and the open connection, for a device that starts after them. */
  #tokens: NodeTokens | undefined
  #greeting: Hello | undefined
  /** Resolves once reads show all writes so far. */
  #queued: Promise<unknown> | undefined
  /** Resolves once the last write with a condition has ended. */
  #checked: Promise<unknown> | undefined
  #isClosed = false

  constructor(host: OfflineHost) {
    this.#host = host
    this.#retryTimer = new Timer(host.platform)
    this.#firstToken = new Promise((resolve, reject) => (this.#identified = { resolve, reject }))
    void this.#start()
  }

  get keyError(): ClientError | undefined {
    return this.#device?.keyError
  }

  /** Switches to the storage of the token's user. Undefined keeps the last one, while the token is unavailable. */
  identify(tokens: NodeTokens | undefined): void {
    this.#tokens = tokens ?? this.#tokens
    this.#identified.resolve(tokens)
    this.#device?.identify(tokens)
  }

  /**
   * Handles a new connection. Resolves once the storage of the user whom the node has authenticated is open.
   * Resolves to false if the code can't be loaded, or the storage lacks its key.
   */
  async opened(greeting: Hello): Promise<boolean> {
    this.#greeting = greeting
    const device = this.#device ?? (await this.#start().catch(() => undefined))
    if (this.#greeting === greeting) await device?.connect(greeting)
    return device !== undefined && !this.keyError
  }

  /** Resolves once a change of storage has ended. The device reports a failure in the sync state. */
  async switched(): Promise<void> {
    await this.#device?.withSession(() => undefined).catch(() => undefined)
  }

  lost(): void {
    this.#greeting = undefined
    this.#device?.disconnect()
  }

  /** Reads a path, glob or query. The node is asked first, unless it is out of reach or the entries are kept. */
  read(target: string): Promise<Found<Entry>> {
    return this.#answer(
      target,
      (replica, isLastResort) => replica.answer(target, isLastResort),
      () => this.#device!.fetch(target),
      (replica) => replica.findEarly(target),
    )
  }

  count(target: string): Promise<Count> {
    const remote = async () =>
      JSON.parse(await this.#host.read(readOf('list', target), target)) as Count
    return this.#answer(target, (replica) => replica.count(target), remote)
  }

  /** Shows what the device has in a new watch, then subscribes it at the node. */
  async openWatch(shared: SharedWatch): Promise<void> {
    try {
      const { loaded } = await this.#withSession(async (session) => {
        await session.replica.watch(shared)
        return session
      })
      if (this.#host.status.state.online) await loaded
    } catch (error) {
      this.#failed(error)
    }
    // A value that arrives while the storage is being chosen would not be kept. The client subscribes afterwards.
    if (this.#host.status.state.online) this.#host.subscribe(shared)
  }

  /** Stores the value that a watch has just received. Without a storage, shows it as it is. */
  received(shared: SharedWatch): void {
    const replica = this.#device?.latest?.replica
    if (replica) void replica.received(shared)
    else shared.show(shared.held!.value)
  }

  needsSubscription(shared: SharedWatch): boolean {
    return this.#device?.needsSubscription(shared) ?? true
  }

  /** See {@link Device.catchUp}. The client calls it only while it is online, and so has a device. */
  catchUp(changed: () => Promise<void>): Promise<boolean> {
    return this.#device!.catchUp(this.#queued, changed)
  }

  async write(drafts: readonly Draft[], { commit }: WriteOptions): Promise<Written[]> {
    const json = batchJson(drafts)
    assertSendable(json)
    if (commit !== undefined) {
      const why = 'with offline, nobody waits for nodes; connect without'
      throw clientError('CLIENT_OPTION_INVALID', 'commit', why)
    }
    // The outbox gets a copy, since the caller may change its objects.
    const copies = JSON.parse(json) as Draft[]
    let queued!: () => void
    const [before, own] = [this.#queued, new Promise<void>((resolve) => (queued = resolve))]
    this.#queued = own.then(() => before)
    const session = this.callerSession()
    try {
      await this.#checked
      return await (await session()).write(copies, queued)
    } finally {
      queued()
    }
  }

  /**
   * Sends writes with conditions straight to the node, in their place among the queued ones. They can't wait in the
   * outbox: their caller needs the answer, and a second delivery would fail on the effect of the first.
   */
  writeChecked(
    drafts: readonly Draft[],
    send: (drafts: Draft[]) => Promise<Written[]>,
  ): Promise<Written[]> {
    const parsed = JSON.parse(batchJson(drafts)) as Draft[]
    const copies = drafts.map((draft, at) => ({ ...draft, data: parsed[at]!.data }))
    const { status } = this.#host
    const tokens = this.#tokens ?? this.#firstToken
    const isBehind = () => !status.state.online || status.state.pending > 0
    const waits = () =>
      isBehind() && !this.#host.isUnreachable() && !this.#isClosed && !this.keyError
    const done = Promise.all([this.#checked, this.#queued]).then(async () => {
      if (waits()) await delivered(this.#host.platform, status, waits)
      if (isBehind()) throw this.keyError ?? clientError('CONDITION_UNCHECKED')
      return this.#device!.writeThrough(await tokens, copies, send)
    })
    this.#checked = done.catch(() => undefined)
    return done
  }

  /** Notes who is signed in now, and returns a function that gets their session. See {@link Device.sessionOf}. */
  callerSession(): () => Promise<UserSession> {
    const tokens = this.#tokens ?? this.#firstToken
    const opening = this.#device?.session()
    return async () => (this.#device ?? (await this.#start())).sessionOf(await tokens, opening)
  }

  /** Counts the undelivered writes and files, also writes that are still being stored. */
  async unsent(): Promise<number> {
    await this.#queued
    return this.#withSession((session) => session.countUnsent()).catch((error: unknown) =>
      Promise.reject(storageError(error)),
    )
  }

  async decide(what: 'retry' | 'dismiss', pattern: string, only?: Undone): Promise<void> {
    const session = await this.callerSession()()
    await session
      .decide(what, pattern, only)
      .catch((error: unknown) => Promise.reject(storageError(error)))
  }

  reportErase(): void {
    this.#device?.reportErase()
  }

  async close(erase?: EraseOptions): Promise<void> {
    this.#isClosed = true
    this.#retryTimer.cancel()
    // An erase has to wait for the token, which determines whose data to erase.
    if (!erase) this.#identified.reject(clientError('CLIENT_CLOSED'))
    try {
      const device = this.#device ?? (await (erase ? this.#start() : this.#starting))
      await device?.close(erase)
    } catch (error) {
      if (erase) throw storageError(error)
    }
  }

  /** Starts the device, unless that is under way. After a failure, the next call or a timer tries again. */
  #start(): Promise<Device> {
    if (this.#starting) return this.#starting
    this.#retryTimer.cancel()
    this.#starting = this.#load()
    this.#starting.catch((error: unknown) => {
      this.#starting = undefined
      if (this.#isClosed) return
      this.#retryTimer.set(backoffSpanMs(this.#failedStarts++), () => void this.#start())
      this.#failed(error)
    })
    return this.#starting
  }

  async #load(): Promise<Device> {
    const host = this.#host
    const [{ Device }] = await Promise.all([
      host.platform.load(
        () =>
          host.encryption ? import('./session/encrypted-device.ts') : import('./session/device.ts'),
        'Device',
      ),
      this.#firstToken,
      host.migrations &&
        host.platform
          .load(() => import('./session/migrating-device.ts'), 'addTranslator')
          .then(({ addTranslator }) => addTranslator(host)),
    ])
    this.#device = new Device(host, this.#tokens)
    if (this.#failedStarts > 0 && !this.#isClosed) {
      for (const shared of host.watches.values()) void this.openWatch(shared)
      host.reconnect()
    }
    return this.#device
  }

  async #withSession<T>(use: (session: UserSession) => T | Promise<T>): Promise<T> {
    return (this.#device ?? (await this.#start())).withSession(use)
  }

  async #answer<T>(
    target: string,
    local: (replica: Replica, isLastResort: boolean) => T | undefined,
    remote: () => Promise<T>,
    early?: (replica: Replica) => Promise<T | undefined> | undefined,
  ): Promise<T> {
    const host = this.#host
    await this.#queued
    const isLocal = (replica: Replica) => !host.isConnected() || replica.keeps(target)
    const known = await this.#withSession(async ({ replica }) => {
      if (!isLocal(replica)) return undefined
      return (await early?.(replica)) ?? replica.whenLoaded(() => local(replica, false))
    })
    if (known) return known
    try {
      if (!host.isUnreachable()) return await remote()
    } catch (error) {
      if (!/^SKERRY_(OFFLINE|CONNECTION_LOST)$/.test((error as ClientError).code))
        throw storageError(error)
    }
    const part = await this.#withSession(({ replica }) =>
      replica.whenLoaded(() => local(replica, true)),
    )
    if (part) return part
    throw clientError('OFFLINE', `too little is kept of '${patternOf(target)}'`)
  }

  #failed(error: unknown): void {
    if (!this.#isClosed) this.#host.status.change({ lastError: storageError(error) })
  }
}
