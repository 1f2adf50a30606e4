import { backoffSpanMs } from '../../core/backoff.ts'
import { type Env, wallMs } from '../../core/env.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import type { FeedAnswer } from '../../core/follow.ts'
import { retiredFieldIn } from '../../core/merge/merge.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import { Hints } from '../../core/query/hints.ts'
import type { Query } from '../../core/query/query.ts'
import { askedPauseMs } from '../../core/receiver.ts'
import { reasonOf } from '../../core/reason.ts'
import { serial } from '../../core/serial.ts'
import { sleep } from '../../core/sleep.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { ChangeFeed, PageRequest, TextChange } from '../../state/feed/feed.ts'
import type { IdOf, MessageIds } from './ids.ts'
import type { WebhookMemory } from './memory.ts'
import { messageFor, type Send, writtenMs } from './message.ts'
import type { Position, StoredPosition } from './position.ts'
import type { Backlog, WebhookStatus } from './status.ts'

const FIRST_RETRY_MS = 1000
const MAX_RETRY_MS = 60_000

/** The time after which the position is saved and the feed is read again. It bounds what a crash repeats. */
const BATCH_MS = 1000

/** How often the position moves past changes of other paths. Otherwise the purge of their deletes would be a gap. */
const IDLE_MS = 60_000

/** How often a server that does not send checks that another one does. */
const STANDBY_MS = 60_000

/** Limit on the pages of the feed that are read to count a backlog. */
const MAX_COUNTED_PAGES = 2

export interface WebhookParts {
  readonly name: string
  readonly path: string
  readonly host: string
  readonly query: Query
  readonly send: Send
  readonly stored: StoredPosition
  readonly ids: MessageIds
  readonly feed: ChangeFeed
  readonly memory: WebhookMemory
  readonly env: Env
  readonly warn: (fields: object, message: string) => void
}

/** An undelivered change without its data, which may be large. */
interface Pending {
  readonly path: string
  readonly writtenMs: number
  readonly cursor: string
}

/** Sends the changes of the feed to one receiver, one at a time. The backlog stays in the store. */
export class Webhook {
  readonly #parts: WebhookParts
  readonly #inTurn = serial()
  #role: 'sender' | 'standby' | 'stopped' = 'stopped'
  #abort = new AbortController()
  #running = Promise.resolve()
  #position: Position | undefined
  /** Progress that the store has yet to take. Nothing is sent meanwhile, so a full disk causes no repeats. */
  #unsaved: Position | undefined
  /** The change whose delivery has failed last. Never one that is merely under way, since a skip passes it. */
  #stuck: Pending | undefined
  #failure: { sinceMs: number; retries: number; cause: string } | undefined
  /** The first path that has failed and is still undelivered. Each new version of it lets other changes through. */
  #firstFailed: { path: string; sinceMs: number } | undefined
  #retryAtMs: number | undefined
  /** Undefined once `where` has matched a change. */
  #hints: Hints | undefined
  #hasLoggedHints = false

  constructor(parts: WebhookParts) {
    this.#parts = parts
    this.#hints = new Hints(parts.query)
  }

  get status(): WebhookStatus {
    return this.#statusWith(this.#stuck)
  }

  /** Like {@link status}, but asks the store what is left to send. Any server of a shared store can tell. */
  async inspect(withBacklog = false): Promise<WebhookStatus & { backlog?: Backlog }> {
    try {
      const oldest = await this.#firstPending()
      const backlog = withBacklog && (await this.#backlogFrom(oldest))
      return { ...this.#statusWith(oldest), ...(backlog && { backlog }) }
    } catch (error) {
      const { failure = { cause: reasonOf(error), durationMs: 0 }, ...status } = this.status
      return { ...status, failure }
    }
  }

  #statusWith(oldest: Pending | undefined): WebhookStatus {
    const { name, path, host, env } = this.#parts
    const [failure, hints] = [this.#failure, this.#hints?.texts()]
    const nowMs = wallMs(env)
    return {
      ...{ name, path, host, gap: this.#position?.gap },
      needsReset: this.#position !== undefined && this.#position.path !== path,
      oldest: oldest && { path: oldest.path, ageMs: Math.max(0, nowMs - oldest.writtenMs) },
      hints: hints?.length ? hints : undefined,
      retryInMs: this.#retryAtMs && Math.max(0, Math.round(this.#retryAtMs - env.monotonicMs())),
      failure: failure && {
        cause: failure.cause,
        durationMs: Math.round(env.monotonicMs() - failure.sinceMs),
      },
    }
  }

  setRole(role: 'sender' | 'standby' | 'stopped'): Promise<void> {
    this.#role = role
    this.#abort.abort()
    return this.#whilePaused(async () => this.#clearFailure())
  }

  /** Passes the change whose delivery has failed last, and resolves to its path. */
  async skip(): Promise<string> {
    const stuck = this.#stuck
    await this.#edit((position) => {
      // A retry may have succeeded meanwhile.
      if (!stuck || !this.#stuck) throw skerryError('WEBHOOK_NOT_STUCK', this.#parts.name)
      return { ...position, cursor: stuck.cursor }
    })
    return stuck!.path
  }

  reset(from: 'now' | 'start'): Promise<void> {
    return this.#edit((position) => this.#parts.stored.reset(position, from))
  }

  dismissGap(): Promise<void> {
    return this.#edit((position) => ({ ...position, gap: undefined }))
  }

  #edit(change: (position: Position) => Position): Promise<void> {
    const { stored } = this.#parts
    return this.#whilePaused(async () => {
      if (this.#role !== 'sender') throw skerryError('LEASE_LOST')
      const before = await stored.load()
      const after = change(before)
      if (!(await stored.save(after))) throw skerryError('NOT_READY')
      this.#position = after
      if (after.cursor !== before.cursor) this.#clearFailure()
    })
  }

  #whilePaused(task: () => Promise<void>): Promise<void> {
    return this.#inTurn(async () => {
      this.#abort.abort()
      await this.#running
      this.#unsaved = undefined
      try {
        await task()
      } finally {
        this.#abort = new AbortController()
        if (this.#role !== 'stopped') this.#running = this.#run(this.#abort.signal)
      }
    })
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { env, feed } = this.#parts
    const slice = new TimeSlice(env)
    while (!signal.aborted && !feed.isClosed) {
      const delayMs = await this.#attempt(signal)
      if (delayMs !== undefined) {
        this.#retryAtMs = env.monotonicMs() + delayMs
        await sleep(env, delayMs, signal)
        this.#retryAtMs = undefined
      }
      if (slice.isOver && !signal.aborted) await slice.next()
    }
  }

  /** After a failure, resolves to the delay before the retry. */
  async #attempt(signal: AbortSignal): Promise<number | undefined> {
    const { memory } = this.#parts
    try {
      if (this.#role !== 'sender') return void (await this.#watchSender(signal))
      let needed = await this.#sendNext(signal)
      while (needed)
        needed = await memory.whileReserved(needed, signal, () => this.#sendNext(signal, needed))
      return undefined
    } catch (error) {
      return signal.aborted ? undefined : retryDelayMs(error, this.#recordFailure(reasonOf(error)))
    }
  }

  /**
   * Each retry reads the feed again, so an entry that was corrected or deleted no longer blocks the others.
   * @returns the memory to reserve if `reserved` is too little. The page is then dropped, so that waiting takes none.
   */
  async #sendNext(signal: AbortSignal, reserved = 0): Promise<number | undefined> {
    await this.#saveProgress()
    const position = await this.#load()
    const idOf = await this.#parts.ids.forFeed(position.path)
    const page = await this.#pageAfter(position, signal, this.#failure || reserved ? 0 : IDLE_MS)
    if (page === undefined) return undefined
    this.#logHints()
    const needed = this.#parts.memory.neededFor(page.changes)
    if (needed > reserved) return needed
    await this.#sendBatch(position, page, idOf, signal)
    return undefined
  }

  async #sendBatch(
    position: Position,
    page: FeedAnswer<TextChange>,
    idOf: IdOf,
    signal: AbortSignal,
  ) {
    const { env, send, query } = this.#parts
    const untilMs = env.monotonicMs() + BATCH_MS
    let { cursor } = position
    try {
      for (const change of page.changes) {
        if (signal.aborted) return
        const retired = change.entry.data && retiredFieldIn(change.entry, query.members)
        if (retired) throw new Error(`its 'where' names the retired field '${retired}'`)
        await send(messageFor(change, idOf(change)), signal).catch((error: unknown) => {
          if (!signal.aborted) this.#stuck = pendingOf(change)
          throw error
        })
        if (change.entry.path === this.#firstFailed?.path) this.#firstFailed = undefined
        this.#failure = this.#stuck = undefined
        cursor = change.cursor
        if (env.monotonicMs() >= untilMs) return
      }
      cursor = page.cursor
      if (!page.more) this.#clearFailure()
    } finally {
      if (cursor !== position.cursor) this.#unsaved = { ...position, cursor }
      await this.#saveProgress()
    }
  }

  /** Resolves to undefined if the cursor had to be replaced. */
  async #pageAfter({ cursor: after }: Position, signal: AbortSignal, waitMs: number) {
    const { stored, warn } = this.#parts
    try {
      return await this.#wantedChanges({ after, signal, waitMs })
    } catch (error) {
      if (!(error instanceof SkerryError) || error.code !== 'SKERRY_CURSOR_GONE') throw error
      await stored.recover()
      warn({}, 'the receiver of a webhook may have missed changes')
      return undefined
    }
  }

  async #wantedChanges(request: PageRequest): Promise<FeedAnswer<TextChange>> {
    const { feed, path, memory } = this.#parts
    const page = await feed.page(path, { ...request, inTurn: memory.inTurn })
    return { ...page, changes: page.changes.filter((change) => this.#isWanted(change)) }
  }

  /** A hint is no finding, since a correct condition may name a field that few entries have. */
  #logHints(): void {
    const hints = this.#hasLoggedHints ? undefined : this.#hints?.texts()
    if (!hints?.length) return
    this.#hasLoggedHints = true
    this.#parts.warn({ hints }, "the 'where' of a webhook has matched no change so far")
  }

  async #saveProgress(): Promise<void> {
    // The position belongs to the server that has taken over.
    if (this.#unsaved && this.#role !== 'standby') await this.#parts.stored.save(this.#unsaved)
    this.#unsaved = undefined
  }

  /** The server that runs the links may lack this webhook. It would report nothing. */
  async #watchSender(signal: AbortSignal): Promise<void> {
    const before = await this.#load()
    const oldest = await this.#firstPending(signal)
    await sleep(this.#parts.env, STANDBY_MS, signal)
    if (signal.aborted) return
    const { cursor } = await this.#load()
    if (!oldest || cursor !== before.cursor) return this.#clearFailure()
    this.#stuck = oldest
    this.#recordFailure('the server that runs the links lacks this webhook, or can’t deliver')
  }

  async #firstPending(signal?: AbortSignal): Promise<Pending | undefined> {
    const slice = new TimeSlice(this.#parts.env)
    let { cursor: after } = await this.#load()
    for (;;) {
      const { changes, cursor, more } = await this.#wantedChanges({ after, signal })
      if (changes[0]) return pendingOf(changes[0])
      if (!more || signal?.aborted) return undefined
      after = cursor
      if (slice.isOver) await slice.next()
    }
  }

  async #backlogFrom(oldest: Pending | undefined): Promise<Backlog> {
    if (oldest === undefined) return { count: 0, more: false }
    const slice = new TimeSlice(this.#parts.env)
    let [after, count] = [oldest.cursor, 1]
    for (let pages = 1; ; pages++) {
      const { changes, cursor, more } = await this.#wantedChanges({ after })
      count += changes.length
      if (!more || pages === MAX_COUNTED_PAGES) return { count, more }
      after = cursor
      if (slice.isOver) await slice.next()
    }
  }

  async #load(): Promise<Position> {
    this.#position = await this.#parts.stored.load()
    if (this.#position.path !== this.#parts.path) throw new Error('its path has changed')
    return this.#position
  }

  #isWanted({ entry }: TextChange): boolean {
    const { query } = this.#parts
    if (entry.data === null) return true
    const fields = fieldsOf(entry)
    if (query.meets(fields)) {
      this.#hints = undefined
      return true
    }
    this.#hints?.see(fields)
    // Conditions can't decide on such an entry, so it stays pending until they are corrected.
    return retiredFieldIn(entry, query.members) !== undefined
  }

  /** Returns the number of retries so far. */
  #recordFailure(cause: string): number {
    const sinceMs = (this.#firstFailed ?? this.#failure)?.sinceMs ?? this.#parts.env.monotonicMs()
    if (this.#stuck) this.#firstFailed ??= { path: this.#stuck.path, sinceMs }
    if (cause !== this.#failure?.cause) this.#parts.warn({ cause }, 'a webhook fails')
    this.#failure = { sinceMs, retries: (this.#failure?.retries ?? -1) + 1, cause }
    return this.#failure.retries
  }

  #clearFailure(): void {
    this.#failure = this.#firstFailed = this.#stuck = undefined
  }
}

function pendingOf({ entry, cursor }: TextChange): Pending {
  return { path: entry.path, writtenMs: writtenMs(entry), cursor }
}

function retryDelayMs(error: unknown, retries: number): number {
  return askedPauseMs(error) ?? backoffSpanMs(retries, FIRST_RETRY_MS, MAX_RETRY_MS)
}
