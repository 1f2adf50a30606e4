import type { Env } from '../../../core/env.ts'
import type { DamageHealth, DiskHealth, Space } from '../../../store/disk-health.ts'
import type { Trouble, TroubleListener } from '../../../store/engine.ts'
import type { Memory } from './head.ts'

const FULL: Trouble = { kind: 'full', why: 'Redis has reached its maxmemory' }

/** Reports the health of Redis like that of a local disk: out of memory, not durable, or having lost data. */
export class RedisHealth implements DiskHealth {
  readonly medium = 'redis'
  readonly reopening = undefined
  readonly damage = new Loss()
  space: Space | undefined
  readonly #env: Env
  readonly #holdMs: number
  readonly #listeners: TroubleListener[] = []
  #trouble: Trouble | undefined
  #refusedAtMs = -Infinity

  /**
   * Creates a tracker of Redis's memory state.
   * @param holdMs how long Redis counts as full after refusing a write. Small heartbeat writes may succeed even then.
   */
  constructor(env: Env, holdMs: number) {
    this.#env = env
    this.#holdMs = holdMs
  }

  get trouble(): Trouble | undefined {
    return this.#trouble
  }

  watch(listener: TroubleListener): void {
    this.#listeners.push(listener)
  }

  noteMemory({ isFull, usedBytes, maxBytes }: Memory): void {
    const freeBytes = Math.max(0, maxBytes - usedBytes)
    this.space = maxBytes === 0 ? undefined : { usedBytes, freeBytes }
    const hasRefused = this.#env.monotonicMs() - this.#refusedAtMs < this.#holdMs
    this.#set(isFull || hasRefused ? FULL : undefined)
  }

  noteOutOfMemory(): void {
    this.#refusedAtMs = this.#env.monotonicMs()
    this.#set(FULL)
  }

  noteUnsafe(why: string): void {
    this.#set({ kind: 'failed', why })
  }

  #set(trouble: Trouble | undefined): void {
    if (trouble?.why === this.#trouble?.why) return
    this.#trouble = trouble
    for (const listener of this.#listeners) listener(trouble)
  }
}

/** Reports writes that Redis has lost, through the interface for disk damage. It never lists single damaged records. */
class Loss implements DamageHealth {
  readonly count = 0
  lost: string | undefined
  readonly #listeners: (() => void)[] = []

  list(): readonly string[] {
    return []
  }

  paths(): readonly string[] {
    return []
  }

  watch(listener: () => void): void {
    this.#listeners.push(listener)
    if (this.lost !== undefined) listener()
  }

  note(lost: string): void {
    this.lost = lost
    for (const listener of this.#listeners) listener()
  }
}
