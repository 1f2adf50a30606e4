import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../src/cluster/cluster.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { resolveClusterOptions } from '../../src/cluster/options.ts'
import type { ProbeResult } from '../../src/cluster/health/prober.ts'
import type { Notice } from '../../src/cluster/registry/registry.ts'
import type { Worker } from '../../src/cluster/work/worker.ts'
import { type Env, NS_PER_MS } from '../../src/core/env.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const LEASE_MS = 3000
const PROBE_MS = 2000
const PROBE_TIMEOUT_MS = 500

/** Virtual time in which the process may stand still: its timers are then late. */
class StallingEnv extends VirtualEnv implements Env {
  #stalledMs = 0

  override now(): bigint {
    return super.now() + BigInt(this.#stalledMs) * NS_PER_MS
  }

  override monotonicMs(): number {
    return super.monotonicMs() + this.#stalledMs
  }

  stall(ms: number): void {
    this.#stalledMs += ms
  }
}

const UNREACHED = new Error('cut off from the registry')

/** A registry that a test can keep from answering, and from being told. */
class UnkindRegistry extends EmbeddedRegistry {
  beforeBeat: () => Promise<void> = () => Promise.resolve()
  losesGrants = false
  losesQuestions = false

  /** A grant stays valid, though its answer is lost. */
  override async claim(...given: Parameters<EmbeddedRegistry['claim']>) {
    const answer = await super.claim(...given)
    if (this.losesGrants) throw UNREACHED
    return answer
  }

  override async publish(notice: Notice): Promise<void> {
    if (this.losesQuestions && notice.type === 'ask') throw UNREACHED
    return super.publish(notice)
  }

  override async beatSession(session: string) {
    const answer = await super.beatSession(session)
    await this.beforeBeat()
    return answer
  }
}

/** One process that monitors, and whose members' health a test decides. */
async function clustered() {
  const env = new StallingEnv()
  const registry = new UnkindRegistry(env)
  const probes: ((result: ProbeResult) => void)[] = []
  const probe = () => new Promise<ProbeResult>((resolve) => probes.push(resolve))
  const options = resolveClusterOptions(
    {
      ...{ id: 'monitor', slots: 16, leaseMs: LEASE_MS, heartbeatMaxFailures: 2 },
      ...{ heartbeatIntervalMs: PROBE_MS, heartbeatTimeoutMs: PROBE_TIMEOUT_MS },
    },
    'monitor',
  )
  const prober = { probe, close: () => undefined }
  const cluster = new Cluster({ env, registry, prober, options })
  await cluster.start()
  onTestFinished(() => cluster.destroy())
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 25) {
      env.advance(Math.min(left, 25))
      // All that follows from the timers happens before time goes on.
      for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve))
    }
  }
  const startWorker = async (id: string): Promise<Worker> => {
    await cluster.join({ id, address: 'localhost', port: 1 })
    const worker = cluster.worker(id)
    await worker.start()
    return worker
  }
  return { env, registry, cluster, probes, pass, startWorker }
}

test('a lease counts from when the beat was sent, not from when it was answered', async () => {
  const { env, registry, pass, startWorker } = await clustered()
  const worker = await startWorker('a')
  expect(worker.rights()).toHaveLength(16)
  let sentMs: number | undefined
  let answer: () => void = () => undefined
  registry.beforeBeat = () => {
    if (sentMs !== undefined) return Promise.reject(UNREACHED)
    sentMs = env.monotonicMs()
    return new Promise((resolve) => (answer = resolve))
  }
  while (sentMs === undefined) await pass(25)
  await pass(LEASE_MS / 3)
  answer()
  await pass(sentMs + 0.9 * LEASE_MS - 1 - env.monotonicMs())
  expect(worker.rights()).toHaveLength(16)
  // The worker would get its slots back at once, in a new session.
  registry.losesGrants = true
  await pass(1)
  expect(worker.rights()).toEqual([])
})

test('nobody is fenced before a lease and a quarter have passed since it was heard of last', async () => {
  const { registry, pass } = await clustered()
  // The monitor looks four times a lease: just before it does, so that it sees the session at once.
  await pass(LEASE_MS / 4 - 1)
  await registry.openSession('silent', 'a')
  await pass(LEASE_MS * 1.25 - 1)
  expect(await registry.sessions()).toHaveLength(1)
  await pass(LEASE_MS)
  expect(await registry.sessions()).toEqual([])
})

test('a leader that stood still condemns nobody whose answer it may have missed meanwhile', async () => {
  const { env, cluster, probes, pass } = await clustered()
  await cluster.join({ id: 'a', address: 'localhost', port: 1 })
  for (let round = 0; round < 6; round++) {
    while (probes.length === 0) await pass(25)
    // Its own deadline is the first that it hears of when it goes on.
    env.stall(PROBE_TIMEOUT_MS)
    await pass(25)
    probes.shift()!({ outcome: 'missed', tookMs: PROBE_TIMEOUT_MS })
    await pass(25)
    expect(cluster.members()).toMatchObject([{ status: 'alive', failures: 0 }])
  }
  // One that goes on without a pause believes what it sees.
  while (cluster.members()[0]!.status !== 'dead') {
    await pass(25)
    probes.shift()?.({ outcome: 'missed', tookMs: 1 })
  }
})

test('slots whose grant was never heard of are given back, so that their next owner gets them', async () => {
  const { registry, pass, startWorker } = await clustered()
  registry.losesGrants = true
  const first = await startWorker('a')
  expect(first.rights()).toEqual([])
  expect((await registry.rights()).size).toBe(16)
  const second = await startWorker('b')
  registry.losesGrants = false
  await pass(LEASE_MS)
  expect([first, second].map((worker) => worker.rights().length)).toEqual([8, 8])
})

test('a lease that ran out while its worker stood still does not go on: its slots are granted again, with higher epochs', async () => {
  const { env, pass, startWorker } = await clustered()
  const worker = await startWorker('a')
  const before = Math.max(...worker.rights().map(({ epoch }) => epoch))
  const lost: string[] = []
  worker.on('revoked', ({ reason, slots }) => lost.push(`${slots.length} ${reason}`))
  env.stall(LEASE_MS)
  await pass(LEASE_MS)
  expect(lost).toEqual(['16 lost'])
  expect(worker.rights()).toHaveLength(16)
  expect(Math.min(...worker.rights().map(({ epoch }) => epoch))).toBeGreaterThan(before)
})

test('a leader that can ask nobody for a second opinion condemns nobody', async () => {
  const { registry, cluster, probes, pass } = await clustered()
  await cluster.join({ id: 'a', address: 'localhost', port: 1 })
  registry.losesQuestions = true
  const miss = async (forMs: number): Promise<void> => {
    for (let left = forMs; left > 0; left -= 25) {
      await pass(25)
      probes.shift()?.({ outcome: 'missed', tookMs: 1 })
    }
  }
  await miss(PROBE_MS * 10)
  expect(cluster.members()).toMatchObject([{ status: 'suspect' }])
  registry.losesQuestions = false
  await miss(PROBE_MS * 5)
  expect(cluster.members()).toMatchObject([{ status: 'dead' }])
})
