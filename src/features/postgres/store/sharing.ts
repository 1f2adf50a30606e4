import { setTimeout as sleep } from 'node:timers/promises'
import type { Env } from '../../../core/env.ts'
import { skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { PeriodicTask } from '../../../core/periodic-task.ts'
import { serial } from '../../../core/serial.ts'
import type { LossListener, Trouble, TroubleListener } from '../../../store/engine.ts'
import { planRun, planRunAfterLoss } from '../../../store/shared/runs.ts'
import type { Follower, Sharing, StoreStep } from '../../../store/store-engine.ts'
import type { Connection } from '../database.ts'
import { codeOf } from '../primary.ts'
import { checkSettings } from '../settings.ts'
import type { Copy } from './copy.ts'
import { Lease } from './lease.ts'
import type { StoreSettings } from './options.ts'
import { Astray, Replica } from './replica.ts'
import { type Head, type Mark, Tables } from './tables.ts'
import { reasonOf } from '../../../core/reason.ts'

/** How often a server looks for the commits of others, for its subscribers and links. Reads and writes don't wait. */
const POLL_MS = 50
/** How often in the period of a lease its holder checks whether the renewal is late. */
const RENEWAL_CHECKS = 10
const REBUILD_PAUSE_MS = 1000
const MAX_REASONS = 10
const SETTINGS_MS = 60_000

/** The reason that clients are given. The real one may name hosts and users. */
export const SEE_STATUS = 'the status of the node says why'

/**
 * One server's part in a store on PostgreSQL. Servers commit in turn: each locks the store's row, brings its copy up
 * to date, and only then lets its store decide the writes. One of them also holds the lease on the links.
 *
 * After a start or any failure, a server refuses all work until the lease has been renewed or taken. That commit shows
 * that the replicas have all earlier ones. It also keeps a restored database from going on in a run of the feed that
 * peers know further: the old holder notices the restore by its copy, and a new holder begins a new run.
 */
export class PostgresSharing implements Sharing {
  readonly medium = 'postgres'
  trouble: Trouble | undefined = troubleOf('the server is starting')
  risks: readonly string[] = []
  readonly troubleListeners: TroubleListener[] = []
  readonly #lossListeners: LossListener[] = []
  readonly #env: Env
  readonly #copy: Copy
  readonly #tables: Tables
  readonly #replica: Replica
  readonly #lease: Lease
  readonly #timeoutMs: number
  readonly #leaseMs: number
  readonly #replaces: boolean
  readonly #closing = new AbortController()
  /** Serialises this server's transactions. */
  readonly #locking = serial()
  /**
   * Serialises changes to the copy. Waiting for the lock happens outside this queue, so that reads can continue.
   * The holder of the lock waits in it, so a task that is not inside `#locking` must not ask for a connection.
   */
  readonly #copying = serial()
  readonly #asking = serial()
  readonly #polling: PeriodicTask
  /** Renews a late lease. The poll needs two queries to detect that, and each is slow on a busy server. */
  readonly #renewing: PeriodicTask
  readonly #reasons = new Set<string>()
  #nextHead: Promise<Head> | undefined
  #beating: Promise<void> | undefined
  #transaction: Connection | undefined
  #checkedMs = performance.now()
  #renewedMs = 0
  #lost: string | undefined

  constructor(env: Env, settings: StoreSettings, copy: Copy) {
    this.#env = env
    this.#polling = new PeriodicTask(env, POLL_MS, () => this.#poll())
    this.#renewing = new PeriodicTask(env, settings.leaseMs / RENEWAL_CHECKS, async () => {
      if (this.#isRenewalLate) this.#beginBeat()
    })
    this.#copy = copy
    this.#tables = new Tables(settings)
    this.#replica = new Replica(this.#tables, copy)
    this.#lease = new Lease(settings.leaseMs)
    this.#timeoutMs = settings.timeoutMs
    this.#leaseMs = settings.leaseMs
    this.#replaces = settings.replace
  }

  get unrescued(): string | undefined {
    return this.#replica.unrescued
  }

  /** Resolves once the server can work. */
  async open(beforeCreate?: () => Promise<void>): Promise<void> {
    this.risks = await checkSettings(this.#tables.database)
    await this.#replica.open(this.#replaces, beforeCreate)
    while (this.trouble) {
      try {
        if (await this.#look()) await this.#beat()
        else if (this.trouble) await sleep(POLL_MS)
      } catch (error) {
        // Only a copy that has just turned out to be of no use gets another round.
        if (!(error instanceof Astray)) throw error
      }
    }
  }

  attach(follower: Follower): void {
    this.#replica.follower = follower
    void this.#polling.wake()
    void this.#renewing.wake()
  }

  readonly lead = (listener: (leads: boolean) => void) => this.#lease.watch(listener)

  readonly catchUp = async (): Promise<void> => {
    this.#assertWorking()
    await this.#orUnavailable(this.#head())
    await this.#replica.told
  }

  watchLoss(listener: LossListener): void {
    this.#lossListeners.push(listener)
    this.#reportLoss(listener)
  }

  readonly inTurn = async <T>(task: () => Promise<T>): Promise<T> => {
    this.#assertWorking()
    // On a busy server the poll waits behind several commits, and the lease would run out while they are made.
    if (this.#isRenewalLate) await this.#orUnavailable(this.#beat())
    let result: Promise<T> | undefined
    await this.#orUnavailable(
      this.#locked(async (transaction) => {
        this.#assertWorking()
        this.#transaction = transaction
        await Promise.allSettled([(result = task())])
      }),
    )
    return result!
  }

  /** Commits the steps in the database, and then writes them to the copy. Outside a turn, it fails on a stale copy. */
  async write(steps: readonly StoreStep[], shown?: () => void): Promise<void> {
    this.#assertWorking()
    const { transaction } = this.#transaction?.isOpen
      ? { transaction: this.#transaction }
      : await this.#orUnavailable(this.#tables.lock())
    try {
      const appended = this.#tables.append(
        transaction,
        this.#copy.label!,
        steps,
        this.#lease.server,
      )
      const end = await this.#orUnavailable(appended)
      await transaction.end('COMMIT').catch((error: unknown) => this.#resolve(end, error))
      await this.#copy.write(steps, end, shown).catch((error: unknown) => {
        this.#fail(error)
        throw skerryErrorFrom(error, 'WRITE_UNSETTLED', SEE_STATUS)
      })
    } finally {
      transaction.destroy()
    }
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort()
    await Promise.all([this.#polling.stop(), this.#renewing.stop(), this.#beating])
    // Update the copy and release the lease. If that fails, the next start catches up and the lease expires.
    if (!this.trouble) await Promise.allSettled([this.#head()])
    const leads = this.#lease.term !== undefined
    this.#lease.forget()
    if (leads) await Promise.allSettled([this.#tables.resign(this.#lease.server)])
    await this.#tables.database.close()
  }

  /** Checks whether an unanswered commit was applied, and throws unless it was. */
  async #resolve(end: Mark, cause: unknown): Promise<void> {
    const untilMs = performance.now() + this.#timeoutMs
    let isThere: boolean | undefined
    while (performance.now() < untilMs && !this.#closing.signal.aborted) {
      try {
        // The lock waits for the end of the doubtful transaction, and this commit for the replicas.
        const { transaction } = await this.#tables.lock()
        const found = await this.#tables.includes(end, transaction)
        await transaction.end('COMMIT')
        isThere = found
        break
      } catch (error) {
        this.#fail(error)
        await sleep(POLL_MS)
      }
    }
    if (isThere) return
    const code = isThere === false ? 'POSTGRES_UNAVAILABLE' : 'WRITE_UNSETTLED'
    throw skerryErrorFrom(cause, code, 'the connection to PostgreSQL broke')
  }

  /** Runs `task` with the store locked and the copy up to date. Uncommitted changes are rolled back. */
  #locked(task: (transaction: Connection, head: Head) => Promise<void>): Promise<void> {
    return this.#locking(async () => {
      const { transaction, head } = await this.#tables.lock()
      try {
        await this.#copying(async () => {
          this.#assertMayAdvance(head)
          await this.#replica.advance(head, transaction)
          await task(transaction, head)
        })
        if (transaction.isOpen) await transaction.end('ROLLBACK')
      } finally {
        transaction.destroy()
      }
    })
  }

  /**
   * Reads the store's row, and brings the copy at least that far. Callers share the next query, never a running one.
   */
  #head(): Promise<Head> {
    return (this.#nextHead ??= this.#asking(async () => {
      this.#nextHead = undefined
      const before = this.#copy.label?.id
      const head = await this.#tables.head()
      if (head.id !== before) await this.#follow(head, before)
      return head
    }))
  }

  /**
   * Brings the copy at least to `head` without the lock. This server's own turns may advance it meanwhile.
   * @param before the copy's last commit from before `head` was read
   */
  async #follow(head: Head, before: string | undefined): Promise<void> {
    const copy = this.#copy
    const isReached = (): boolean => {
      const { id, position = 0 } = copy.label ?? {}
      // A copy that was ahead all along shows that the database has gone back.
      const hasPassed = id !== before && position > head.position && !this.#replica.needsRebuild
      return id === head.id || hasPassed
    }
    while (!isReached()) {
      // The head is often a commit of this server, which is just being written to the copy.
      const from = await this.#copying(async () => copy.label)
      if (isReached()) return
      const { database } = this.#tables
      const commits = await this.#tables.commitsAt(from?.position ?? 0, head.position, database)
      await this.#copying(async () => {
        if (copy.label?.id !== from?.id) return
        this.#assertMayAdvance(head)
        await this.#replica.applyLogged(commits)
      })
    }
  }

  #assertMayAdvance(head: Head): void {
    // End the links first, so that they send nothing from the next holder's run.
    if (this.#lease.isLost(head)) throw new Error('another server has taken over')
    if (this.#replica.needsRebuild) throw new Astray()
  }

  /** Keeps this server from taking the lock meanwhile, since a rebuild asks for connections while it changes the copy. */
  #rebuild(): Promise<void> {
    const { signal } = this.#closing
    return this.#locking(() =>
      this.#copying(async () => this.#replica.rebuild(await this.#tables.head(), signal)),
    )
  }

  async #poll(): Promise<void> {
    try {
      if ((await this.#look()) && !this.#closing.signal.aborted) this.#beginBeat()
    } catch (error) {
      this.#fail(error)
      // A rebuild may fail late, as on a full disk, and each one reads the whole store.
      if (this.#replica.needsRebuild && !(error instanceof Astray)) await sleep(REBUILD_PAUSE_MS)
    }
  }

  /** Brings the copy up to date, and ends the trouble if it is over. Resolves to true if a beat is due. */
  async #look(): Promise<boolean> {
    if (this.#replica.needsRebuild) {
      if (!this.trouble) this.#fail(new Astray())
      await this.#rebuild()
    }
    if (performance.now() - this.#checkedMs > SETTINGS_MS) {
      this.risks = await checkSettings(this.#tables.database)
      this.#checkedMs = performance.now()
    }
    const head = await this.#head()
    if (this.#replica.loss !== undefined) return true
    this.#lease.observe(head)
    if (this.#lease.isAlive) this.#report(undefined)
    return this.#lease.isDue(head)
  }

  get #isRenewalLate(): boolean {
    return this.#lease.term !== undefined && performance.now() - this.#renewedMs > this.#leaseMs / 3
  }

  #beginBeat(): void {
    this.#beating ??= this.#beat()
      .catch((error: unknown) => this.#fail(error))
      .finally(() => (this.#beating = undefined))
  }

  /** Renews or acquires the lease. A server that has detected a rollback of the database overrides any holder. */
  #beat(): Promise<void> {
    const [lease, replica] = [this.#lease, this.#replica]
    return this.#locked(async (transaction, head) => {
      if (replica.loss === undefined && !this.#isRenewalLate && !lease.isDue(head)) return
      this.#renewedMs = performance.now()
      const term = lease.term ?? head.term + 1
      await this.#tables.beat(transaction, { ...head, holder: lease.server, term })
      if (term === head.term) return void (await transaction.end('COMMIT'))
      const { engine } = this.#copy
      const ops =
        replica.loss === undefined
          ? planRun(engine, this.#env)
          : await planRunAfterLoss(engine, this.#env, replica.decidedBeforeLoss)
      const end = await this.#tables.append(transaction, head, ops)
      await transaction.end('COMMIT')
      await replica.apply(ops, end)
      this.#lost ??= replica.loss
      replica.loss = undefined
      this.#report(undefined)
      for (const listener of this.#lossListeners) this.#reportLoss(listener)
      lease.hold(term)
    })
  }

  #reportLoss(listener: LossListener): void {
    const settle = async () => void (this.#lost = undefined)
    if (this.#lost !== undefined)
      listener({ why: this.#lost, isOfAnyAge: false, hasNewEpoch: true, settle })
  }

  #assertWorking(): void {
    if (this.#closing.signal.aborted) throw skerryError('STORE_CLOSED')
    if (this.trouble) throw this.trouble.refusal!
  }

  #orUnavailable<T>(work: Promise<T>): Promise<T> {
    return work.catch((error: unknown) => {
      if (codeOf(error) !== 'SKERRY_POSTGRES_UNAVAILABLE') this.#fail(error)
      throw skerryErrorFrom(error, 'POSTGRES_UNAVAILABLE', SEE_STATUS)
    })
  }

  #fail(error: unknown): void {
    // The next connection may reach another machine, with other settings.
    this.#checkedMs = -Infinity
    this.#report(troubleOf(reasonOf(error)))
    this.#lease.forget()
  }

  #report(trouble: Trouble | undefined): void {
    // Report each reason of an outage once. Alternating reasons would fill the log, and keep uncertain writes open.
    const isNew = trouble ? !this.#reasons.has(trouble.why) : this.trouble !== undefined
    this.trouble = trouble
    if (trouble === undefined) this.#reasons.clear()
    if (!isNew || this.#reasons.size === MAX_REASONS) return
    if (trouble) this.#reasons.add(trouble.why)
    for (const listener of this.troubleListeners) listener(trouble)
  }
}

function troubleOf(why: string): Trouble {
  return { kind: 'failed', why, refusal: skerryError('POSTGRES_UNAVAILABLE', SEE_STATUS) }
}
