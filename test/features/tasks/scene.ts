import { expect } from 'vitest'
import type { Env, ServerConfig, TaskTry } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { run } from '../../cli/in-process.ts'
import { logbook } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'

export const MINUTE = 60_000
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR

/** A node whose clock stands still until the test moves it. */
export async function openNode(options: ServerConfig, clock = new VirtualEnv()) {
  const { logger, lines } = logbook()
  const env: Env = {
    ...machineEnv,
    now: () => clock.now(),
    monotonicMs: () => clock.monotonicMs(),
    // The store yields to the event loop by timers without a delay.
    setTimer: (ms, callback) => (ms > 0 ? clock : machineEnv).setTimer(ms, callback),
  }
  const server = await runningNode({ logger, ...options } as never, env)
  const now = () => Number(clock.now() / 1_000_000n)
  return {
    server,
    state: server.state,
    clock,
    now,
    errors: () => lines.filter(([level]) => level === 'error'),
    /** Steps the clock, and runs what is then due. */
    step: async (ms: number) => {
      clock.stepClock(ms)
      await server.runDueTasks()
    },
    dataAt: async (path: string) => (await server.state.get<Stored>(path))?.data,
    ask: (...words: string[]) => run([...words, '--url', server.url]),
    async status() {
      return (await run(['status', '--url', server.url])).stdout.replace(/\s+/g, ' ')
    },
  }
}

interface Stored extends Record<string, unknown> {
  readonly dueAt: number | null
}

/** An effect that records its tries, and ends each only when the test says so. */
export function controlledEffect() {
  const tries: (TaskTry & PromiseWithResolvers<unknown> & { data: unknown })[] = []
  return {
    tries,
    effect: (_read: unknown, data: unknown, task: TaskTry) => {
      tries.push({ ...task, ...Promise.withResolvers(), data })
      return tries.at(-1)!.promise
    },
    next: async (count = 1) => {
      await expect.poll(() => tries.length, { interval: 2 }).toBe(count)
      return tries.at(-1)!
    },
  }
}

/** An effect that records its tries, and fails while `isDown` is set. */
export function provider() {
  const self = {
    isDown: false,
    tries: [] as (TaskTry & { data: Record<string, unknown> })[],
    effect: (_read: unknown, data: Record<string, unknown>, task: TaskTry) => {
      self.tries.push({ ...task, data })
      if (self.isDown) throw new Error('the provider is down')
      return { receipt: self.tries.length }
    },
    keys: () => new Set(self.tries.map(({ key }) => key)),
  }
  return self
}
