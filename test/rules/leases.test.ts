import { expect, onTestFinished, test, vi } from 'vitest'
import { Cluster } from '../../src/cluster/cluster.ts'
import { resolveClusterOptions } from '../../src/cluster/options.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import type { Env } from '../../src/core/env.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { filesBelow, read } from '../repo/sources.ts'

const LEASE_MS = 12_000

/** Takes a lease whose requests wait for `travel`; the result tells whether it is still held. */
type Holder = (travel: () => Promise<void>) => Promise<() => boolean>

const nothing = () => undefined

const env: Env = {
  ...{ now: () => 1n, random: () => 0.5, hash: machineEnv.hash },
  monotonicMs: () => performance.now(),
  setTimer: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
}

const HOLDERS: Readonly<Record<string, Holder>> = {
  'src/cluster/work/lease.ts': async (travel) => {
    const registry = new EmbeddedRegistry(env)
    const [open, beat] = [registry.openSession.bind(registry), registry.beatSession.bind(registry)]
    registry.openSession = (...given) => travel().then(() => open(...given))
    registry.beatSession = (...given) => travel().then(() => beat(...given))
    const prober = { probe: () => Promise.reject(new Error('nobody asks')), close: nothing }
    const options = resolveClusterOptions({ monitor: false, slots: 4, leaseMs: LEASE_MS }, 'here')
    const cluster = new Cluster({ env, registry, prober, options })
    await cluster.start()
    await cluster.join({ id: 'a', address: 'localhost', port: 1 })
    const worker = cluster.worker('a')
    void worker.start()
    return () => worker.rights().length > 0
  },
}

/** This one only repeats a request for the time of a lease. */
const NO_HOLDER = 'src/cluster/work/checkpoints.ts'

test('the table has each source that works out the end of a lease', () => {
  const found = filesBelow('src').filter((path) => /\+ [\w.#]*leaseMs/.test(read(path)))
  expect(found.filter((path) => path !== NO_HOLDER)).toEqual(Object.keys(HOLDERS))
})

test.each(Object.keys(HOLDERS).flatMap((holder) => [1, 2].map((last) => [holder, last] as const)))(
  '%s counts its lease from when request %i was sent, not from its answer',
  async (holder, last) => {
    vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())
    const sentMs: number[] = []
    const holds = await HOLDERS[holder]!(
      () =>
        new Promise((resolve) => {
          if (sentMs.push(performance.now()) <= last) setTimeout(resolve, 1000)
        }),
    )
    await vi.advanceTimersByTimeAsync(LEASE_MS / 2)
    // A worker leaves the end of its lease for its jobs to return.
    const heldMs = holder === 'src/cluster/work/lease.ts' ? 0.9 * LEASE_MS : LEASE_MS
    await vi.advanceTimersByTimeAsync(sentMs[last - 1]! + heldMs - 10 - performance.now())
    expect(holds()).toBe(true)
    await vi.advanceTimersByTimeAsync(20)
    expect(holds()).toBe(false)
  },
)
