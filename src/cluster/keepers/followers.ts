import { type CancelTimer, type Env, elapsedMs } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { comparePositions } from './messages.ts'
import type { KeeperMessage, KeeperReply, KeptChange, Position } from './messages.ts'
import type { Row } from '../registry/embedded.ts'

/** Length of the in-memory log. A follower that needs older changes gets a snapshot. */
const RECENT_MAX = 200

export interface FollowersParts {
  readonly env: Env
  readonly peers: readonly string[]
  readonly heartbeatMs: number
  /** The leader steps down after this time without replies from a majority. */
  readonly patienceMs: number
  ask(peer: string, message: KeeperMessage): Promise<KeeperReply>
  everything(): Promise<{ readonly position: Position; readonly rows: readonly Row[] }>
  /** Called when a follower reports a higher term. */
  replaced(term: number): void
  forsaken(): void
}

interface Follower {
  readonly id: string
  position?: Position
  /** The latest round of leadership confirmation acknowledged by the follower. */
  confirmed: number
  heardAt: number
  isAsked: boolean
  /** True if another message is due after the one in flight. */
  isBehind: boolean
}

interface Waiting {
  readonly isDone: () => boolean
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

/** The Raft leader's replication state for its followers. */
export class Followers {
  readonly #parts: FollowersParts
  #followers: Follower[] = []
  #recent: KeptChange[] = []
  #waiting: Waiting[] = []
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
    const heardAt = elapsedMs(this.#parts.env)
    this.#followers = this.#parts.peers.map((id) => {
      return { id, confirmed: 0, heardAt, isAsked: false, isBehind: false }
    })
    this.#heartbeat()
  }

  end(): void {
    this.#cancelTimer()
    this.#followers = []
    const error = skerryError('REGISTRY_UNAVAILABLE', 'another node leads by now')
    for (const { reject } of this.#waiting.splice(0)) reject(error)
  }

  /** Replicates a change that is durable on the leader. */
  tell(change: KeptChange): void {
    this.#recent.push(change)
    if (this.#recent.length > RECENT_MAX) this.#recent.shift()
    this.#replicateAll()
  }

  /** Resolves once a majority has replicated the log up to this position of the current term. */
  have({ term, index }: Position): Promise<void> {
    return this.#until(({ position }) => position?.term === term && position.index >= index)
  }

  /** Resolves once a majority has confirmed this node's leadership since the call. */
  confirm(): Promise<void> {
    const round = ++this.#round
    const confirmed = this.#until((follower) => follower.confirmed >= round)
    this.#replicateAll()
    return confirmed
  }

  #until(isDone: (follower: Follower) => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ isDone: () => this.#isMajority(isDone), resolve, reject })
      this.#settle()
    })
  }

  /** True if the leader and the followers that satisfy `isDone` form a majority. */
  #isMajority(isDone: (follower: Follower) => boolean): boolean {
    return (this.#followers.filter(isDone).length + 1) * 2 > this.#parts.peers.length + 1
  }

  #settle(): void {
    const done = this.#waiting.filter(({ isDone }) => isDone())
    this.#waiting = this.#waiting.filter((waiting) => !done.includes(waiting))
    for (const { resolve } of done) resolve()
  }

  #heartbeat(): void {
    const { env, heartbeatMs, patienceMs } = this.#parts
    const since = elapsedMs(env) - patienceMs
    if (!this.#isMajority(({ heardAt }) => heardAt >= since)) return this.#parts.forsaken()
    this.#replicateAll()
    this.#cancelTimer = env.setTimer(heartbeatMs, () => this.#heartbeat())
  }

  #replicateAll(): void {
    for (const follower of this.#followers) void this.#replicate(follower)
  }

  /** Brings a follower up to date, with one message in flight at a time. */
  async #replicate(follower: Follower): Promise<void> {
    follower.isBehind = true
    if (follower.isAsked) return
    follower.isAsked = true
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
        // The next heartbeat tries again.
        break
      }
    }
    follower.isAsked = false
  }

  #takeReply(follower: Follower, round: number, reply: KeeperReply): void {
    if (!this.#followers.includes(follower)) return
    if (reply.term > this.#term) return this.#parts.replaced(reply.term)
    follower.position = reply.position
    follower.confirmed = round
    follower.heardAt = elapsedMs(this.#parts.env)
    const latest = this.#recent.at(-1)?.position
    const lacks = latest !== undefined && comparePositions(reply.position, latest) !== 0
    follower.isBehind ||= lacks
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
    if (from >= 0) return { type: 'follow', ...about, changes: this.#recent.slice(from) }
    return { type: 'replace', ...about, ...(await this.#parts.everything()) }
  }
}
