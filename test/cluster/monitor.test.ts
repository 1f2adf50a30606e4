import { describe, expect, test, vi } from 'vitest'
import { Detector } from '../../src/cluster/health/detector.ts'
import { newMember } from '../../src/cluster/member.ts'
import type { ClusterOptions } from '../../src/cluster/options.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { at, started, working } from './virtual.ts'

// All times are simulated. A lease lasts 1,000 ms.

const MISSED = { outcome: 'missed', tookMs: 0 } as const
const QUICK = { heartbeatIntervalMs: 200, heartbeatTimeoutMs: 400 }

/** A leader that checks the member `a` five times a second. */
async function checking(given: ClusterOptions = {}) {
  const scene = await started({ ...QUICK, ...given })
  await scene.cluster.join(at('a'))
  return { ...scene, status: () => scene.cluster.getNodeHealth('a').status }
}

describe('a monitor', () => {
  test('takes over from a leader that is silent for half a lease, and not from one that beats', async () => {
    const { registry, env } = await started({ monitor: false })
    await registry.campaign('other', (await registry.head()).leadership)
    const { pass } = await started({}, env, registry)
    const leader = async () => (await registry.head()).leadership.monitor
    for (let beat = 0; beat < 4; beat++) await pass(300).then(() => registry.lead(1))
    await pass(500)
    expect(await leader()).toBe('other')
    await pass(200)
    expect(await leader()).toBe('own')
  })

  test.each([
    ['another leads under the same term', 'other', true],
    ['its heartbeat is refused', '', false],
  ])('stops its checks once %s', async (_, monitor, isHeard) => {
    const { registry, prober, pass } = await checking()
    const head = await registry.head()
    const leadership = { monitor, term: isHeard ? 1 : 0, beat: 0 }
    vi.spyOn(registry, 'head').mockResolvedValue({ ...head, leadership })
    vi.spyOn(registry, 'lead').mockResolvedValue(isHeard)
    vi.spyOn(registry, 'campaign').mockResolvedValue(undefined)
    await pass(100)
    prober.probe.mockClear()
    await pass(500)
    expect(prober.probe).not.toHaveBeenCalled()
  })

  test('spares a member that another monitor reaches', async () => {
    const { env, registry, prober, pass, status } = await checking()
    const second = await started({ ...QUICK, id: 'second' }, env, registry)
    prober.probe.mockResolvedValue(MISSED)
    await pass(3000)
    expect(status()).toBe('suspect')
    second.prober.probe.mockResolvedValue(MISSED)
    await pass(2000)
    expect(status()).toBe('dead')
  })

  test.each([
    ['is dead if the leader reaches a third member', ['own', 'third'], ['second'], 'dead'],
    ['stays if the leader is the only other member', ['own'], ['second'], 'suspect'],
    ['stays if the leader reaches only itself', ['own', 'third'], ['second', 'third'], 'suspect'],
  ])('that only reaches itself %s', async (_, others, unreached, status) => {
    const { cluster, env, registry, prober, pass } = await started(QUICK)
    await started({ ...QUICK, id: 'second' }, env, registry)
    for (const id of ['second', ...others]) await cluster.join(at(id))
    prober.probe.mockImplementation(async (url) =>
      unreached.includes(new URL(url).hostname) ? MISSED : { outcome: 'alive', tookMs: 0 },
    )
    await pass(3000)
    expect(cluster.getNodeHealth('second').status).toBe(status)
  })

  test('reports a second opinion that it cannot deliver', async () => {
    const { cluster, env, registry } = await checking()
    const { errors } = await started({ id: 'second' }, env, registry)
    const { incarnation } = cluster.members()[0]!
    const asked = registry.publish({ type: 'ask', id: 'a', incarnation })
    vi.spyOn(registry, 'publish').mockRejectedValue(new Error('away'))
    await asked.then(() => passTime(env, 0))
    expect(errors).toEqual(['away'])
  })

  test('gives at most 64 second opinions at a time', async () => {
    const { cluster, env, registry } = await started()
    for (let n = 0; n < 65; n++) await cluster.join(at(`m${n}`))
    const { prober } = await started({ id: 'second' }, env, registry)
    prober.probe.mockReturnValue(new Promise(vi.fn()))
    for (const { id, incarnation } of cluster.members())
      await registry.publish({ type: 'ask', id, incarnation })
    expect(prober.probe).toHaveBeenCalledTimes(64)
  })

  test('starts no more checks at a time than its options allow', async () => {
    const options = { heartbeatConcurrency: 2, heartbeatTimeoutMs: 60_000 }
    const { cluster, prober, pass } = await checking(options)
    for (const id of ['b', 'c']) await cluster.join(at(id))
    prober.probe.mockReturnValue(new Promise(vi.fn()))
    await pass(500)
    expect(prober.probe.mock.calls.map(([, timeoutMs]) => timeoutMs)).toEqual([60_000, 60_000])
  })

  test('saves a finding later if the registry fails, and says since when the member is away', async () => {
    const { cluster, env, registry, prober, errors, pass } = await checking()
    vi.spyOn(registry, 'commit').mockRejectedValueOnce(new Error('away'))
    prober.probe.mockResolvedValueOnce(MISSED).mockReturnValue(new Promise(vi.fn()))
    const beforeMs = Number(env.now() / 1_000_000n)
    await pass(500)
    const { status, awaySinceMs = 0 } = cluster.getNodeHealth('a')
    expect([errors, status]).toEqual([['away'], 'suspect'])
    expect(awaySinceMs - beforeMs).toSatisfy((ms: number) => ms > 0 && ms <= 500)
  })

  test('checks a member at once when its worker is silent for half a lease, and one failure is enough', async () => {
    const options = { heartbeatIntervalMs: 86_400_000, heartbeatTimeoutMs: 1000 }
    const { cluster, registry, prober, pass, status } = await checking(options)
    prober.probe.mockResolvedValue(MISSED)
    await registry.openSession('silent', 'a')
    await pass(500)
    expect(prober.probe).not.toHaveBeenCalled()
    await pass(700)
    expect([status(), cluster.getNodeHealth('a').failures]).toEqual(['dead', 1])
    const publish = vi.spyOn(registry, 'publish')
    await pass(300)
    expect([await registry.sessions(), publish.mock.calls]).toEqual([[], [[{ type: 'changed' }]]])
  })

  test('health-checks a member whose worker has stopped, and clears hasWorker after three lease periods', async () => {
    const { cluster, worker, prober, pass } = await working({ heartbeatIntervalMs: 86_400_000 })
    await worker.stop()
    const seen = []
    for (const ms of [500, 2500, 200]) {
      await pass(ms)
      seen.push([prober.probe.mock.calls.length, cluster.members()[0]!.hasWorker === true])
    }
    expect(seen).toEqual([
      [0, true],
      [1, true],
      [1, false],
    ])
  })

  test('does not check a member within its restart grace, and then takes its work away', async () => {
    const { cluster, prober, pass } = await checking({ restartGraceMs: 1000 })
    await cluster.join(at('b'))
    await cluster.stepAside('a')
    prober.probe.mockImplementation(async (url) =>
      url.includes('//a') ? MISSED : { outcome: 'alive', tookMs: 0 },
    )
    await pass(1000)
    expect(cluster.status().members[0]).toMatchObject({ slots: 2, failures: 0 })
    await pass(800)
    expect(cluster.status().members[0]).toMatchObject({ slots: 0, restartGraceMs: 0, ready: false })
    expect(cluster.getNodeHealth('a').failures).toBeGreaterThan(0)
  })

  test('ends a recovery after 1.25 leases, and notifies the others', async () => {
    const env = new VirtualEnv()
    const { registry, pass } = await started({}, env, new EmbeddedRegistry(env, { shared: true }))
    const { cluster } = await started({ monitor: false }, env, registry)
    await pass(1250)
    expect(cluster.status().recovering).toBe(true)
    await pass(250)
    expect(cluster.status().recovering).toBe(false)
  })

  test('assigns slots that have no owner', async () => {
    const { cluster, registry, pass } = await started()
    const members = [newMember(at('a'), 1)]
    await registry.commit({ base: 0, members, left: [], moves: [], owners: [] })
    await pass(200)
    expect(cluster.status().members).toMatchObject([{ slots: 4 }])
  })
})

describe('the detector', () => {
  function watching(count: number, given = {}) {
    const options = { intervalMs: 1000, timeoutMs: 200, concurrency: 9, maxFailures: 1, ...given }
    const detector = new Detector(options)
    const members = Array.from({ length: count }, (_, n) => newMember(at(`m${n}`), 1))
    detector.watch(members, 0)
    const deaths = (now: number) =>
      detector.tick(now).filter((one) => one.kind === 'health' && one.status === 'dead').length
    return { detector, deaths }
  }

  test.each([
    [3, 3, 3],
    [4, 2, 2],
    [4, 3, 0],
    [7, 5, 5],
  ])('with %d members, of which %d fail at once, declares %d dead', (count, failing, dead) => {
    const { detector, deaths } = watching(count)
    for (const [n, { id }] of detector.tick(1000).entries())
      detector.recordProbe(id, 1, n < failing ? 'missed' : 'alive', 1000)
    expect([deaths(1199), deaths(1200)]).toEqual([0, dead])
  })

  test.each([
    [49, 250, true],
    [50, 0, false],
    [0, 251, false],
  ])('after a stall of %d ms believes a failure that took %d ms: %s', (lagMs, tookMs, believes) => {
    const { detector } = watching(1, { maxFailures: 3 })
    detector.tick(1000)
    detector.recordLag(lagMs)
    expect(detector.recordProbe('m0', 1, 'missed', 1000 + tookMs)).toHaveLength(believes ? 1 : 0)
    detector.tick(2000)
    expect(detector.score).toBe(believes ? 0 : 1)
    expect(detector.recordProbe('m0', 1, 'missed', 2000)).toHaveLength(1)
  })

  test('distrusts itself by at most 7, and by one less after each calm interval', () => {
    const { detector } = watching(0)
    for (let round = 0; round < 10; round++) {
      detector.recordLag(1000)
      detector.tick(round * 1000)
    }
    const scores = [9999, 10_000, 10_001].map((now) => (detector.tick(now), detector.score))
    expect(scores).toEqual([7, 6, 6])
  })

  test('checks the most overdue first, and the next once that check hangs', () => {
    const order = watching(3).detector
    const ids = Array.from({ length: 1000 }, (_, now) => order.tick(now).map(({ id }) => id)).flat()
    const { detector } = watching(3, { concurrency: 1 })
    const probed = [1000, 1019, 1020, 1040].map((now) => detector.tick(now)[0]?.id)
    expect(probed).toEqual([ids[0], undefined, ids[1], ids[2]])
  })

  test.each([
    [['m0'], 1],
    [[], 0],
  ])('while the silent workers are %j, one failure makes %d dead', (silent, dead) => {
    const { detector, deaths } = watching(1, { maxFailures: 3 })
    detector.recordSilence(new Set(['m0']), 0)
    detector.tick(0)
    detector.recordProbe('m0', 1, 'missed', 0)
    detector.recordSilence(new Set(silent), 1)
    expect([deaths(59), deaths(60)]).toEqual([0, dead])
  })
})
