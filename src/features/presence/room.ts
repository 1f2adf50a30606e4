import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'

/** The most visible members of a room. Any number may watch. */
export const MAX_MEMBERS = 500

export const TICK_MS = 100

/** What a room sends in one tick. Readers that are left over come first in the next one. */
export const CHARACTERS_PER_TICK = 200_000

/** A room remembers as many departures as it has members, but at least these. A reader that is further behind reloads. */
const MIN_DEPARTURES = 8

/** A client in a room. */
export interface Reader {
  readonly id: string
  /** True if it needs a frame even though no other member has changed. */
  readonly awaitsFrame: boolean
  /** True while its socket has too much unsent data. */
  readonly isCongested: boolean
  /** @param isSnapshot true if `members`, a JSON array, replaces all that the reader has */
  send(members: string, isSnapshot: boolean): void
}

interface Change {
  readonly id: string
  readonly version: number
  readonly json: string
}

/**
 * Sends the changes of a room's members to its readers, in ticks. A reader has at most one unacknowledged frame, and
 * the room keeps only each member's newest state, so a slow reader costs no memory.
 */
export class Room<R extends Reader = Reader> {
  readonly #env: Env
  /** Each reader by its id, with the version of its last frame. */
  readonly #readers = new Map<string, { readonly reader: R; version: number }>()
  /** The ids of the readers without an unacknowledged frame, longest waiting first. */
  readonly #ready = new Set<string>()
  readonly #members = new Map<string, Change>()
  readonly #departures = new Map<string, Change>()
  #version = 0
  /** The version up to which departures are forgotten. */
  #purgedVersion = 0
  #cancelTick: CancelTimer | undefined
  #nextTickMs = -Infinity

  constructor(env: Env) {
    this.#env = env
  }

  get isEmpty(): boolean {
    return this.#readers.size === 0
  }

  readerOf(id: string): R | undefined {
    return this.#readers.get(id)?.reader
  }

  join(reader: R): void {
    this.#readers.set(reader.id, { reader, version: -1 })
    this.acknowledge(reader.id)
  }

  leave(id: string): void {
    this.#readers.delete(id)
    this.#ready.delete(id)
    this.hide(id)
    if (!this.isEmpty) return
    this.#cancelTick?.()
    this.#cancelTick = undefined
  }

  acknowledge(id: string): void {
    this.#ready.add(id)
    this.#schedule()
  }

  /** @throws SKERRY_PRESENCE_FULL */
  show(id: string, json: string): void {
    if (this.#members.size >= MAX_MEMBERS && !this.#members.has(id))
      throw skerryError('PRESENCE_FULL', MAX_MEMBERS)
    this.#departures.delete(id)
    this.#members.set(id, { id, version: ++this.#version, json })
    this.#schedule()
  }

  hide(id: string): void {
    this.#schedule()
    if (!this.#members.delete(id)) return
    this.#departures.set(id, { id, version: ++this.#version, json: JSON.stringify({ id }) })
    for (const oldest of this.#departures.values()) {
      if (this.#departures.size <= Math.max(MIN_DEPARTURES, this.#members.size)) break
      this.#departures.delete(oldest.id)
      this.#purgedVersion = oldest.version
    }
  }

  #schedule(): void {
    const delayMs = Math.max(0, this.#nextTickMs - this.#env.monotonicMs())
    this.#cancelTick ??= this.#env.setTimer(delayMs, () => this.#tick())
  }

  #tick(): void {
    this.#cancelTick = undefined
    // Most readers are at the same version.
    const changesByVersion = new Map<number, Change[]>()
    let sent = 0
    let isAnyLeft = false
    for (const id of this.#ready) {
      const position = this.#readers.get(id)!
      const { reader, version } = position
      if (version === this.#version && !reader.awaitsFrame) continue
      if (sent >= CHARACTERS_PER_TICK || reader.isCongested) {
        isAnyLeft = true
        continue
      }
      const changes = changesByVersion.get(version) ?? this.#changesSince(version)
      changesByVersion.set(version, changes)
      const others = changes.filter((change) => change.id !== id)
      const members = `[${others.map(({ json }) => json).join()}]`
      position.version = this.#version
      this.#ready.delete(id)
      reader.send(members, version < this.#purgedVersion)
      sent += members.length
    }
    if (sent === 0 && !isAnyLeft) return
    this.#nextTickMs = this.#env.monotonicMs() + TICK_MS * Math.max(1, sent / CHARACTERS_PER_TICK)
    if (isAnyLeft) this.#schedule()
  }

  #changesSince(version: number): Change[] {
    const members = [...this.#members.values()]
    if (version < this.#purgedVersion) return members
    return [...members, ...this.#departures.values()].filter((change) => change.version > version)
  }
}
