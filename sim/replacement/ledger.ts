import type { Entry } from '../../src/core/entry.ts'
import { NS_PER_MS } from '../../src/core/env.ts'
import { wallNs } from '../env.ts'
import type { World } from '../world.ts'
import type { Machine } from './machine.ts'

/**
 * Writes within this time of each other may win in either order, since timestamps are taken only at
 * commit.
 */
const SAME_TIME_MS = 10

/**
 * The longest time for a delete to reach the leader. A leader running the Go server ignores the delete's timestamp, so
 * the delete can remove writes made during that time.
 */
const DELETE_TRANSIT_MS = 1500

/** A client's write, as recorded for the checker. Each write has unique data. */
export interface ClientWrite {
  readonly host: string
  readonly path: string
  readonly data: string | null
  readonly atMs: number
  /**
   * The entry's creation time as stored by a Skerry node. Set only if this write created or re-created the entry. May
   * be later than the client's request.
   */
  createdMs?: number
  /** True if a Skerry node has acknowledged or stored the write. */
  isAtSkerry: boolean
  /**
   * True if a Go server has acknowledged the write, and none of the known causes of data loss
   * applies to it.
   */
  mustSurvive: boolean
}

/**
 * Records all client writes during a migration from Go servers, and checks that only those allowed
 * to be lost are lost.
 */
export class Ledger {
  readonly #world: World
  readonly #writes: ClientWrite[] = []
  #goLeaderEndedMs = Infinity

  constructor(world: World) {
    this.#world = world
  }

  get paths(): string[] {
    return [...new Set(this.#writes.map(({ path }) => path))]
  }

  record(made: Omit<ClientWrite, 'atMs' | 'isAtSkerry'>): ClientWrite {
    const write = { ...made, atMs: this.#world.nowMs, isAtSkerry: false }
    this.#world.note(`${write.host} writes ${write.path} = ${write.data}`)
    this.#writes.push(write)
    return write
  }

  /**
   * Records that a write has reached the disk of a Skerry node, after which it must not be lost.
   */
  stored({ data, created, updated }: Entry): void {
    const write = this.#writeOf(data)
    if (write === undefined || write.isAtSkerry) return
    write.isAtSkerry = true
    if (created >= updated) write.createdMs = Number((created - wallNs(0)) / NS_PER_MS)
  }

  /** Marks a written value as allowed to disappear, because a client overwrites or deletes it at a Go server. */
  replaced(data: string | undefined): void {
    const write = this.#writeOf(data)
    if (write !== undefined) write.mustSurvive = false
  }

  /** Records that the leader, a Go server, has stopped. Excuses the loss of writes that none of `goNodes` has. */
  goLeaderEnded(goNodes: readonly Machine[]): void {
    this.#goLeaderEndedMs = this.#world.nowMs
    for (const write of this.#writes) {
      write.mustSurvive &&= goNodes.some((node) => node.data(write.path) === write.data)
    }
  }

  /**
   * Records that a Go follower has pulled from its leader. Writes that it made during the pull may
   * be lost.
   */
  fetched(host: string, sinceMs: number): void {
    const isFromGo = sinceMs < this.#goLeaderEndedMs
    for (const write of this.#writes) {
      const isInWindow = write.atMs >= sinceMs || (isFromGo && this.#goLeaderEndedMs < Infinity)
      if (write.host === host && isInWindow) write.mustSurvive = false
    }
  }

  /** Checks that no write that must survive is lost: the machine must have its value or a later one. */
  check(machine: Machine): void {
    for (const write of this.#writes) {
      const { host, path, data, atMs, isAtSkerry, mustSurvive } = write
      const left = machine.data(path) ?? null
      if (!(isAtSkerry || mustSurvive) || this.#supersedes(left, write)) continue
      const rule = isAtSkerry ? 'acknowledged' : 'go-writes'
      this.#world.fail(rule, `${host} wrote ${path} = ${data} at ${atMs} ms, and ${left} is left`)
    }
  }

  #writeOf(data: string | null | undefined): ClientWrite | undefined {
    return data === null ? undefined : this.#writes.find((one) => one.data === data)
  }

  #supersedes(left: string | null, { path, atMs }: ClientWrite): boolean {
    const isByGoLeader = left === null && atMs < this.#goLeaderEndedMs
    const fromMs = atMs - (isByGoLeader ? DELETE_TRANSIT_MS : SAME_TIME_MS)
    return this.#writes.some(
      (one) => one.path === path && one.data === left && (one.createdMs ?? one.atMs) >= fromMs,
    )
  }
}
