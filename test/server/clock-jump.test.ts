import { expect, test } from 'vitest'
import { type Env, NS_PER_MS } from '../../src/core/env.ts'
import { guarded, machineEnv } from '../../src/server/machine/env.ts'
import { SteadyClock } from '../../src/server/machine/steady.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { ManualEnv } from '../state/manual-env.ts'
import { runningNode } from './running.ts'

const HOUR_MS = 3_600_000

/** The machine's time, with a wall clock that can be set. */
function settable() {
  const env = { ...machineEnv, aheadMs: 0, now: () => 0n } satisfies Env & { aheadMs: number }
  env.now = () => machineEnv.now() + BigInt(env.aheadMs) * NS_PER_MS
  return env
}

test("a write made after a follower's clock jumped ahead is visible at the leader at once", async () => {
  const till = settable()
  const office = await runningNode({ id: 'office' })
  const node = await runningNode({ id: 'till', leader: office.url }, till)
  const { sync } = node.status()
  await expect.poll(() => node.status().sync.links[0]?.clockOffsetMs).toBeDefined()
  expect(sync.nodeId).toBe('till')
  for (const aheadMs of [HOUR_MS, -HOUR_MS]) {
    till.aheadMs = aheadMs
    await node.state.set(`sales/${aheadMs}`, 'lamp')
    await expect.poll(() => office.state.get(`sales/${aheadMs}`)).toMatchObject({ data: 'lamp' })
  }
})

test('future-dated versions are counted for operators', async () => {
  const { url, store } = await runningNode({ id: 'office' })
  const created = machineEnv.now() + BigInt(HOUR_MS) * NS_PER_MS
  const ahead = { path: 'sales/1', created, updated: 0n, origin: 'till', data: '1' }
  await store.merge([ahead], { peer: 'till' })
  const status = async () => (await fetch(`${url}/_skerry/status`)).json() as Promise<object>
  await expect.poll(status).toMatchObject({ deferred: 1 })
  const metrics = await (await fetch(`${url}/metrics`)).text()
  expect(metrics).toMatch(/^skerry_deferred_versions 1$/m)
})

test('a clock jump takes effect at the next measurement or after a timeout, and sleep is not a jump', () => {
  const env = new ManualEnv()
  let [aheadNs, sleptMs] = [0n, 0]
  const machine: Env = {
    ...{ now: () => env.now() + aheadNs, monotonicMs: () => env.monotonicMs() },
    ...{ sleptMs: () => sleptMs, random: () => 0.5, hash: machineEnv.hash },
    setTimer: (delayMs, callback) => env.setTimer(delayMs, callback),
  }
  const clock = new SteadyClock(machine, 60_000)
  const hour = BigInt(HOUR_MS) * NS_PER_MS
  const off = (): bigint => clock.env.now() - env.now()
  // Nobody has measured anything: the wall clock is all there is.
  aheadNs = hour
  expect(off()).toBe(hour)
  expect(clock.measured()).toBe(0n)
  aheadNs = 0n
  expect(off()).toBe(hour)
  expect(clock.measured()).toBe(-hour)
  expect(off()).toBe(0n)
  // A small step is followed at once.
  aheadNs = 1000n * NS_PER_MS
  expect(off()).toBe(aheadNs)
  // Asleep, the machine's clock goes on though the monotonic one stands still.
  ;[aheadNs, sleptMs] = [hour, HOUR_MS]
  expect(off()).toBe(hour)
  ;[aheadNs, sleptMs] = [0n, 0]
  clock.measured()
  aheadNs = hour
  expect(off()).toBe(0n)
  env.advance(30_001)
  expect(off()).toBe(hour)
})

test.each([
  [60_000, 0],
  [-60_000, 0],
  [60_001, 60_001],
  [-60_001, -60_001],
])(
  'of a clock step of %i ms, %i ms are hidden for up to 30 s after a measurement',
  (stepMs, hiddenMs) => {
    const env = new VirtualEnv()
    const clock = new SteadyClock(
      guarded(env, () => undefined),
      60_000,
    )
    env.advance(5000)
    clock.measured()
    env.advance(30_000)
    env.stepClock(stepMs)
    expect(env.now() - clock.env.now()).toBe(BigInt(hiddenMs) * NS_PER_MS)
  },
)
