import { type CancelTimer, type Env, elapsedMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { serial } from '../../core/serial.ts'
import { Ballot } from './ballot.ts'
import { Followers } from './followers.ts'
import { comparePositions } from './messages.ts'
import type { KeeperMessage, KeeperReply, LogEntry, Position } from './messages.ts'
import { type KeeperHealth, RollCall } from './roll-call.ts'
import { EMPTY, type KeeperRecord, type RowStore } from './row-store.ts'
import type { Row } from '../registry/embedded.ts'

export interface KeeperParts {
  readonly env: Env
  readonly id: string
  readonly peers: readonly string[]
  readonly store: RowStore
  /** Sends a Raft message. Rejects on timeout. */
  ask(peer: string, message: KeeperMessage): Promise<KeeperReply>
  /**
   * Called when this node has won a Raft election.
   * @param silentMs a lower bound on the time since the previous leader last served a request
   */
  elected(term: number, silentMs: number): void
  deposed(): void
  failed(error: unknown): void
}

const ELECTION_MIN_MS = 1_000
const ELECTION_MAX_MS = 2_000
const HEARTBEAT_MS = 250
const ROLL_CALL_MS = 2_000
/** A position in no log. A follower reports it to get a snapshot, also from the leaders of earlier releases. */
const NOWHERE: Position = { term: 0, index: 2 }

/**
 * A Raft node that replicates the cluster's registry (its members and leases). It uses pre-vote (Ongaro and Ousterhout,
 * "In Search of an Understandable Consensus Algorithm", 2014). A change commits once a majority has it on disk.
 *
 * No log is kept on disk, only the current state and its log {@link Position}. A follower that is too far behind
 * receives a snapshot.
 *
 * Raft assumes that disks forget nothing. So a node with a new or restored disk neither votes nor follows until all
 * others have told it their term and position. It then acts as if it had promised the highest of these. A node with
 * damaged rows still knows its promises, and only must not lead until it has a snapshot.
 */
export class Keeper {
  readonly #parts: KeeperParts
  readonly #followers: Followers
  readonly #rollCall: RollCall
  #record = EMPTY
  /** The least position of a candidate that gets this node's vote; undefined while the node may not vote or follow. */
  #promised: Position | undefined
  #role: 'following' | 'leading' = 'following'
  #leader = ''
  /** Time of the last message from a Raft leader. Until the first one, the time at which this node started. */
  #lastContactAt: number
  #hasLeaderResigned = false
  #cancelTimer: CancelTimer = () => {}
  #isClosed = false
  /** A queue that runs Raft message handling and state writes one at a time. */
  readonly #inTurn = serial()

  constructor(parts: KeeperParts) {
    this.#parts = parts
    this.#lastContactAt = elapsedMs(parts.env)
    this.#followers = new Followers({
      env: parts.env,
      peers: parts.peers,
      heartbeatMs: HEARTBEAT_MS,
      quorumTimeoutMs: ELECTION_MAX_MS,
      ask: (peer, message) => parts.ask(peer, message),
      snapshot: () => this.#inTurn(async () => this.#snapshot()),
      sawHigherTerm: (term) => this.#adoptTermSoon(term),
      lostQuorum: () => this.lostQuorum(),
    })
    // A pre-vote changes nothing, and every release answers it with its term and position.
    const question = {
      type: 'elect',
      term: 0,
      from: parts.id,
      position: EMPTY.position,
      isTrial: true,
    } as const
    this.#rollCall = new RollCall({
      env: parts.env,
      peers: parts.peers,
      ask: (peer) => parts.ask(peer, question),
      pauseMs: () => (this.#record.mayHaveForgotten ? HEARTBEAT_MS : ROLL_CALL_MS),
      answered: () => {
        this.#inTurn(() => this.#recallPromises()).catch((error: unknown) => parts.failed(error))
      },
    })
  }

  /** The state of all keepers, this one first. */
  get health(): KeeperHealth[] {
    const state = this.#isCatchingUp ? 'catching-up' : 'ready'
    return [{ url: this.#parts.id, state }, ...this.#rollCall.health]
  }

  get leader(): string {
    return this.#leader
  }

  async start(): Promise<void> {
    const { store } = this.#parts
    const record = await store.read()
    // Reads every row, since damage shows only then.
    await store.rows()
    this.#record = record
    if (!record.mayHaveForgotten) this.#promised = EMPTY.position
    this.#rollCall.start()
    this.#resetElectionTimer()
  }

  /** Stops this node. A leader resigns first, so that the others elect a successor at once. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#rollCall.close()
    this.#cancelTimer()
    const { term } = this.#record
    const led = this.#role === 'leading'
    this.#stepDown()
    const message = { type: 'resign', term, from: this.#parts.id } as const
    if (led) {
      await Promise.allSettled(this.#parts.peers.map((peer) => this.#parts.ask(peer, message)))
    }
    await this.#inTurn(() => undefined)
  }

  /**
   * Stores a change as the leader of `term`, and sends it to the followers. It counts only after {@link confirm}.
   * @throws SKERRY_REGISTRY_UNAVAILABLE if leadership was lost; the change may or may not persist
   */
  async write(term: number, rows: readonly Row[]): Promise<void> {
    await this.#inTurn(async () => {
      this.#assertLeads(term)
      const { position: after } = this.#record
      const next = { term, index: after.index + 1 }
      await this.#save({ ...this.#record, position: next }, rows)
      this.#followers.append({ after, position: next, rows })
    })
  }

  /**
   * Resolves once a majority has stored all changes so far, and has confirmed that this node still leads in `term`.
   * @throws SKERRY_REGISTRY_UNAVAILABLE
   */
  async confirm(term: number): Promise<void> {
    this.#assertLeads(term)
    await this.#followers.confirm(this.#record.position)
    this.#assertLeads(term)
  }

  receive(message: KeeperMessage): Promise<KeeperReply> {
    const lastContactAt = elapsedMs(this.#parts.env)
    return this.#inTurn(async () => {
      if (this.#isClosed) throw skerryError('REGISTRY_UNAVAILABLE', 'this keeper is closed')
      const isGranted =
        message.type === 'elect'
          ? await this.#vote(message)
          : await this.#follow(message, lastContactAt)
      const position = message.type !== 'elect' && this.#hasHoles ? NOWHERE : this.#record.position
      const { term } = this.#record
      return {
        term,
        isGranted,
        position,
        silentMs: this.#silentMs,
        isCatchingUp: this.#isCatchingUp,
      }
    })
  }

  protected lostQuorum(): void {
    this.#stepDown()
  }

  get #silentMs(): number {
    return this.#role === 'leading' ? 0 : elapsedMs(this.#parts.env) - this.#lastContactAt
  }

  get #hasHoles(): boolean {
    return this.#record.hasHoles === true || this.#parts.store.isDamaged
  }

  get #isCatchingUp(): boolean {
    return this.#record.mayHaveForgotten === true || this.#hasHoles
  }

  /**
   * Infers from the other keepers' last reported terms and positions what this node promised before losing its disk.
   */
  async #recallPromises(): Promise<void> {
    const { highest } = this.#rollCall
    if (this.#isClosed || !this.#record.mayHaveForgotten || highest === undefined) return
    if (this.#promised === undefined) {
      // Spends the vote of this term, since it may have been given.
      const term = Math.max(highest.term, this.#record.term)
      await this.#save({ ...this.#record, term, vote: this.#parts.id })
    }
    // The position falls if the keeper that had it loses its disk too. It need not rise with later changes.
    if (this.#promised === undefined || comparePositions(highest.position, this.#promised) < 0) {
      this.#promised = highest.position
    }
    if (comparePositions(this.#record.position, this.#promised) < 0) return
    await this.#save({ ...this.#record, mayHaveForgotten: false })
    this.#promised = EMPTY.position
  }

  async #vote(message: KeeperMessage & { type: 'elect' }): Promise<boolean> {
    const { term, from, position, isTrial } = message
    // Refuses votes while the leader is alive, so that a returning node can't depose it.
    const isLeaderAlive = this.#silentMs < ELECTION_MIN_MS && !this.#hasLeaderResigned
    if (term < this.#record.term || isLeaderAlive) return false
    if (this.#promised === undefined || comparePositions(position, this.#promised) < 0) return false
    if (!isTrial) await this.#adoptTerm(term)
    if (comparePositions(position, this.#record.position) < 0) return false
    if (isTrial) return true
    if (this.#record.vote !== '' && this.#record.vote !== from) return false
    if (this.#record.vote === '') await this.#save({ ...this.#record, vote: from })
    this.#resetElectionTimer()
    return true
  }

  async #follow(
    message: Exclude<KeeperMessage, { type: 'elect' }>,
    lastContactAt: number,
  ): Promise<boolean> {
    const { term, from } = message
    if (this.#promised === undefined) {
      throw skerryError('REGISTRY_UNAVAILABLE', 'this keeper has yet to hear from all others')
    }
    if (term < this.#record.term) return false
    await this.#adoptTerm(term)
    if (message.type === 'resign') {
      this.#hasLeaderResigned = true
      this.#resetElectionTimer(this.#parts.env.random() * HEARTBEAT_MS)
      return true
    }
    this.#leader = from
    this.#hasLeaderResigned = false
    this.#lastContactAt = lastContactAt
    this.#resetElectionTimer()
    if (message.type === 'replace') {
      await this.#installSnapshot(message.position, message.rows)
    } else if (!this.#hasHoles) await this.#append(message.changes)
    return true
  }

  async #append(changes: readonly LogEntry[]): Promise<void> {
    let { position } = this.#record
    const rows = new Map<string, string | null>()
    for (const change of changes) {
      if (comparePositions(change.after, position) !== 0) continue
      position = change.position
      for (const [path, text] of change.rows) rows.set(path, text)
    }
    if (position !== this.#record.position)
      await this.#save({ ...this.#record, position }, [...rows])
  }

  async #installSnapshot(position: Position, rows: readonly Row[]): Promise<void> {
    // A snapshot that timed out may arrive after later changes of the same leader.
    const { term, position: held } = this.#record
    if (held.term === term && comparePositions(position, held) < 0) return
    const record = { ...this.#record, position, hasHoles: false }
    await this.#parts.store.replace(record, rows)
    this.#record = record
  }

  async #adoptTerm(term: number): Promise<void> {
    if (term <= this.#record.term) return
    this.#stepDown()
    await this.#save({ ...this.#record, term, vote: '' })
  }

  /**
   * Switches to a higher Raft term in the background. If saving it fails, the next message retries.
   */
  #adoptTermSoon(term: number): void {
    this.#inTurn(() => this.#adoptTerm(term)).catch(() => undefined)
  }

  async #snapshot(): Promise<{ position: Position; rows: readonly Row[] }> {
    const rows = await this.#parts.store.rows()
    this.#assertLeads(this.#record.term)
    return { position: this.#record.position, rows }
  }

  async #save(record: KeeperRecord, rows?: readonly Row[]): Promise<void> {
    try {
      await this.#parts.store.write(record, rows)
    } catch (error) {
      // A leader that can't write must stop its heartbeats, so that another node is elected.
      this.#stepDown()
      throw error
    }
    this.#record = record
  }

  #stepDown(): void {
    this.#leader = ''
    this.#followers.end()
    if (this.#role === 'following') return
    this.#role = 'following'
    this.#lastContactAt = elapsedMs(this.#parts.env)
    this.#parts.deposed()
    this.#resetElectionTimer()
  }

  /** Restarts the Raft election timer. When it fires, this node runs for leader. */
  #resetElectionTimer(delayMs = this.#electionTimeoutMs()): void {
    this.#cancelTimer()
    if (this.#isClosed || this.#role === 'leading') return
    this.#cancelTimer = this.#parts.env.setTimer(delayMs, () => {
      this.#resetElectionTimer()
      void this.#campaign().catch(() => undefined)
    })
  }

  #electionTimeoutMs(): number {
    return ELECTION_MIN_MS + (ELECTION_MAX_MS - ELECTION_MIN_MS) * this.#parts.env.random()
  }

  async #campaign(): Promise<void> {
    this.#leader = ''
    if (this.#isCatchingUp) return
    const trial = await this.#requestVotes(this.#record.term + 1, true)
    if (trial === undefined) return
    const term = await this.#inTurn(async () => {
      // A leader appeared during the pre-vote.
      if (this.#leader !== '') return undefined
      const next = this.#record.term + 1
      await this.#save({ ...this.#record, term: next, vote: this.#parts.id })
      return next
    })
    if (term === undefined) return
    const silentMs = await this.#requestVotes(term, false)
    if (silentMs !== undefined) await this.#inTurn(async () => this.#lead(term, silentMs))
  }

  /**
   * Runs a Raft election, or a pre-vote if `isTrial` is true.
   * @returns undefined if this node loses; otherwise the milliseconds since any voter last heard from a leader
   */
  #requestVotes(term: number, isTrial: boolean): Promise<number | undefined> {
    const { id, peers } = this.#parts
    const { position } = this.#record
    const voters = peers.length + 1
    const needed = Math.floor(voters / 2) + 1
    const ballot = new Ballot({ voters, needed }, this.#silentMs)
    const message = { type: 'elect', term, from: id, position, isTrial } as const
    for (const peer of peers) {
      this.#parts.ask(peer, message).then(
        (reply) => {
          if (reply.term > term) this.#adoptTermSoon(reply.term)
          ballot.count(reply)
        },
        () => ballot.count(undefined),
      )
    }
    return ballot.result
  }

  #lead(term: number, silentMs: number): void {
    if (this.#isClosed || term !== this.#record.term || this.#role === 'leading') return
    this.#role = 'leading'
    this.#leader = this.#parts.id
    this.#cancelTimer()
    this.#followers.begin(term, this.#parts.id)
    this.#parts.elected(term, silentMs)
  }

  #assertLeads(term: number): void {
    if (this.#hasHoles) this.#stepDown()
    if (this.#role === 'leading' && this.#record.term === term) return
    throw skerryError('REGISTRY_UNAVAILABLE', 'another node leads by now')
  }
}
