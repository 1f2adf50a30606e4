import { expect, onTestFinished, vi } from 'vitest'
import { type Env, NS_PER_MS } from '../../../src/core/env.ts'
import type { Server } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { Waiters } from '../../../src/state/feed/waiters.ts'
import { Collector } from '../../../src/sync/retention/collector.ts'

export const HOUR_MS = 3_600_000

export interface Change {
  readonly path: string
  readonly data?: unknown
  readonly deleted?: true
  readonly deferred?: true
  readonly cursor: string
}

export interface Answer {
  readonly status: number
  readonly changes: Change[]
  readonly cursor: string
  readonly more: boolean
  readonly code?: string
  readonly message?: string
}

export async function ask({ url }: Pick<Server, 'url'>, target: string, init?: RequestInit) {
  const response = await fetch(`${url}/_skerry/feed/${target}`, init)
  return { status: response.status, ...((await response.json()) as object) } as Answer
}

/** Sums changes up as `a/1=5` or `a/2 deleted`. */
export function brief(changes: readonly Omit<Change, 'cursor'>[]): string[] {
  return changes.map(({ path, data, deleted }) =>
    deleted ? `${path} deleted` : `${path}=${JSON.stringify(data)}`,
  )
}

/** Returns a function that waits until that many further requests have begun to wait for a change. */
export function waits(): (count?: number) => Promise<void> {
  const wait = vi.spyOn(Waiters.prototype, 'wait')
  onTestFinished(() => wait.mockRestore())
  let expected = 0
  return (count = 1) =>
    expect
      .poll(() => wait.mock.calls.length, { interval: 2 })
      .toBeGreaterThanOrEqual((expected += count))
}

/** The machine's time, which a test can move ahead. Sockets and disks work as usual. */
export class SkippingClock {
  readonly env: Env
  readonly #timers = new Map<() => void, number>()
  #skippedMs = 0

  constructor() {
    const monotonicMs = () => machineEnv.monotonicMs() + this.#skippedMs
    this.env = {
      ...machineEnv,
      monotonicMs,
      now: () => machineEnv.now() + BigInt(this.#skippedMs) * NS_PER_MS,
      uptime: () => undefined,
      setTimer: (delayMs, callback) => {
        const stop = (): boolean => (cancel(), this.#timers.delete(fire))
        const fire = (): void => void (stop() && callback())
        const cancel = machineEnv.setTimer(delayMs, fire)
        this.#timers.set(fire, monotonicMs() + delayMs)
        return stop
      },
    }
  }

  /** Moves time ahead, and fires the timers that have fallen due. */
  skip(ms: number): void {
    this.#skippedMs += ms
    const nowMs = this.env.monotonicMs()
    for (const [fire, dueMs] of [...this.#timers]) if (dueMs <= nowMs) fire()
  }

  /** Skips at least 90 s, and waits until the collectors of that many nodes have ended a round. */
  async collect(ms = 90_000, nodes = 1): Promise<void> {
    const next = vi.spyOn(Collector.prototype, 'start')
    try {
      this.skip(ms)
      await expect
        .poll(() => new Set(next.mock.contexts).size, { interval: 2 })
        .toBeGreaterThanOrEqual(nodes)
    } finally {
      next.mockRestore()
    }
  }
}
