import { type CancelTimer, type Env, elapsedMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { comparePositions } from './messages.ts'
import type { KeeperMessage, KeeperReply, LogEntry, Position } from './messages.ts'
import type { Row } from '../registry/embedded.ts'

/** Number of Raft log entries kept in memory. A follower that needs older ones gets a snapshot. */
const RECENT_MAX = 200
/** The size of the changes in one message, in characters. Its last change may exceed it. */
const MESSAGE_CHARACTERS = 65_536

export interface FollowersParts {
  readonly env: Env
  readonly peers: readonly string[]
  readonly heartbeatMs: number
  /** The leader steps down after this time without replies from a majority. */
  readonly quorumTimeoutMs: number
  ask(peer: string, message: KeeperMessage): Promise<KeeperReply>
  snapshot(): Promise<{ readonly position: Position; readonly rows: readonly Row[] }>
  /** Called when a follower reports a higher term. */
  sawHigherTerm(term: number): void
  lostQuorum(): void
}

interface Follower {
  readonly id: string
  position?: Position | undefined
  /**
   * The number of the latest heartbeat round acknowledged by this follower. The Raft leader uses it to confirm that it
   * is still the leader.
   */
  confirmed: number
  lastContactAt: number
  isInFlight: boolean
  /** True if the leader must send this follower another Raft message once the one in flight is answered. */
  isBehind: boolean
}

interface Waiter {
  readonly isDone: () => boolean
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class Followers {
  readonly #parts: FollowersParts
  #followers: Follower[] = []
  #recent: LogEntry[] = []
  #waiters: Waiter[] = []
  #term = 0
  #from = ''
  #round = 0
  #cancelTimer: CancelTimer = () => {}

  constructor(parts: FollowersParts) {
    this.#parts = parts
  }

  begin(term: number, from: string): void {
    this.#term = term
    this.#from = from
    this.#recent = []
    const lastContactAt = elapsedMs(this.#parts.env)
    this.#followers = this.#parts.peers.map((id) => {
      return { id, confirmed: 0, lastContactAt, isInFlight: false, isBehind: false }
    })
    this.#heartbeat()
  }

  end(): void {
    this.#cancelTimer()
    this.#followers = []
    const error = skerryError('REGISTRY_UNAVAILABLE', 'another node leads by now')
    for (const { reject } of this.#waiters.splice(0)) reject(error)
  }

  /** Sends a Raft log entry to the followers. The leader must have stored it already. */
  append(change: LogEntry): void {
    this.#recent.push(change)
    if (this.#recent.length > RECENT_MAX) this.#recent.shift()
    this.#replicateAll()
  }

  /** Sends a new round of heartbeats. Resolves once a majority has answered it, and has the log up to this position. */
  confirm({ term, index }: Position): Promise<void> {
    const round = ++this.#round
    const confirmed = this.#until(
      ({ confirmed, position }) =>
        confirmed >= round && position?.term === term && position.index >= index,
    )
    this.#replicateAll()
    return confirmed
  }

  #until(isDone: (follower: Follower) => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ isDone: () => this.#isMajority(isDone), resolve, reject })
      this.#settle()
    })
  }

  #isMajority(isDone: (follower: Follower) => boolean): boolean {
    return (this.#followers.filter(isDone).length + 1) * 2 > this.#parts.peers.length + 1
  }

  #settle(): void {
    const done = new Set(this.#waiters.filter(({ isDone }) => isDone()))
    this.#waiters = this.#waiters.filter((waiting) => !done.has(waiting))
    for (const { resolve } of done) resolve()
  }

  #heartbeat(): void {
    const { env, heartbeatMs, quorumTimeoutMs } = this.#parts
    const since = elapsedMs(env) - quorumTimeoutMs
    if (!this.#isMajority(({ lastContactAt }) => lastContactAt >= since))
      return this.#parts.lostQuorum()
    this.#replicateAll()
    this.#cancelTimer = env.setTimer(heartbeatMs, () => this.#heartbeat())
  }

  #replicateAll(): void {
    for (const follower of this.#followers) void this.#replicate(follower)
  }

  /** Brings a follower up to date, with one message in flight at a time. */
  async #replicate(follower: Follower): Promise<void> {
    follower.isBehind = true
    if (follower.isInFlight) return
    follower.isInFlight = true
    while (follower.isBehind && this.#followers.includes(follower)) {
      follower.isBehind = false
      const round = this.#round
      try {
        this.#takeReply(
          follower,
          round,
          await this.#parts.ask(follower.id, await this.#nextMessage(follower)),
        )
      } catch {
        // Asks before it sends again: the changes may have arrived, or the disk may be new.
        follower.position = undefined
        break
      }
    }
    follower.isInFlight = false
  }

  #takeReply(follower: Follower, round: number, reply: KeeperReply): void {
    if (!this.#followers.includes(follower)) return
    if (reply.term > this.#term) return this.#parts.sawHigherTerm(reply.term)
    follower.position = reply.position
    follower.confirmed = round
    const latest = this.#recent.at(-1)?.position
    const isLagging = latest !== undefined && comparePositions(reply.position, latest) !== 0
    follower.isBehind ||= isLagging
    follower.lastContactAt = elapsedMs(this.#parts.env)
    this.#settle()
  }

  async #nextMessage({ position }: Follower): Promise<KeeperMessage> {
    const about = { term: this.#term, from: this.#from }
    const latest = this.#recent.at(-1)?.position
    // A follower with an unknown position gets a heartbeat first.
    const isCurrent = latest === undefined || position === undefined
    if (isCurrent || comparePositions(position, latest) === 0) {
      return { type: 'follow', ...about, changes: [] }
    }
    const from = this.#recent.findIndex(({ after }) => comparePositions(after, position) === 0)
    if (from >= 0) return { type: 'follow', ...about, changes: firstOf(this.#recent.slice(from)) }
    return { type: 'replace', ...about, ...(await this.#parts.snapshot()) }
  }
}

/** Returns the first changes, up to a message size that a slow connection can transfer in time. */
function firstOf(changes: readonly LogEntry[]): LogEntry[] {
  const taken: LogEntry[] = []
  let characters = 0
  for (const change of changes) {
    if (characters >= MESSAGE_CHARACTERS) break
    taken.push(change)
    for (const [path, text] of change.rows) characters += path.length + (text?.length ?? 0)
  }
  return taken
}
