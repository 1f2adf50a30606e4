import type { Entry } from '../../core/entry.ts'
import { nsToMs } from '../../core/env.ts'
import { wallNs } from '../env.ts'
import type { World } from '../world.ts'
import type { Machine } from './machine.ts'

/**
 * Two writes this close in time count as concurrent, so either may win. A write gets its timestamp only when it
 * commits, a little after the client's request.
 */
const SAME_TIME_MS = 10

/**
 * The longest time that a delete takes to reach the leader. A legacy Go leader ignores the timestamps of deletes. It
 * may therefore lose writes made while the delete was in transit.
 */
const DELETE_TRANSIT_MS = 1500

/** A client's write, as recorded for the checker. Each write has unique data. */
export interface ClientWrite {
  readonly host: string
  readonly path: string
  readonly data: string | null
  readonly atMs: number
  /**
   * The creation time that a Skerry node stored for the entry. It may be later than the time of the client's request.
   * Undefined unless this write created or re-created the entry.
   */
  createdMs?: number
  /** True if a Skerry node has acknowledged or stored the write. */
  isAtSkerry: boolean
  /**
   * True if a legacy Go server has acknowledged the write, and no known flaw of its protocol would excuse losing it.
   */
  mustSurvive: boolean
}

/**
 * Records all client writes during a simulated migration from Go servers to Skerry. Checks that no write is lost that
 * was required to survive.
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
    if (created >= updated) write.createdMs = nsToMs(created - wallNs(0))
  }

  /** Tells the checker that a written value may be lost: a client overwrote or deleted it on a legacy Go server. */
  replaced(data: string | undefined): void {
    const write = this.#writeOf(data)
    if (write !== undefined) write.mustSurvive = false
  }

  /**
   * Records that the legacy Go leader has stopped. From now on, a write of a Go server must survive only if one of
   * `goNodes` has it.
   */
  goLeaderEnded(goNodes: readonly Machine[]): void {
    this.#goLeaderEndedMs = this.#world.nowMs
    for (const write of this.#writes) {
      write.mustSurvive &&= goNodes.some((node) => node.data(write.path) === write.data)
    }
  }

  /**
   * Records that the legacy Go follower `host` has fetched its leader's data. The fetch may overwrite the follower's
   * own concurrent writes, so those no longer have to survive.
   */
  fetched(host: string, sinceMs: number): void {
    const isFromGo = sinceMs < this.#goLeaderEndedMs
    for (const write of this.#writes) {
      const isInWindow = write.atMs >= sinceMs || (isFromGo && this.#goLeaderEndedMs < Infinity)
      if (write.host === host && isInWindow) write.mustSurvive = false
    }
  }

  /** Checks that the machine has each write that must survive, or a later write of the same path. */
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
