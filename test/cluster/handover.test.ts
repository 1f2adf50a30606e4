import { describe, expect, test, vi } from 'vitest'
import type { ClusterOptions } from '../../src/cluster/options.ts'
import { slotOf } from '../../src/cluster/ring/slots.ts'
import type { Cluster } from '../../src/cluster/cluster.ts'
import { Deferred } from '../../src/core/deferred.ts'
import { skerryError } from '../../src/core/errors.ts'
import { at, started } from './virtual.ts'

// All times are simulated. A lease lasts 1,000 ms, and a worker beats every 250 ms.

const keysOf = (count: number) => Array.from({ length: count }, (_, index) => `key-${index}`)

/** A worker whose jobs return at their abort, except those that `finish` holds up. */
async function employ(cluster: Cluster, id: string, finish?: (key: string) => unknown) {
  const running = new Set<string>()
  await cluster.join(at(id))
  const worker = cluster.worker(id)
  await worker.run(async (key, { signal }) => {
    running.add(key)
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    await finish?.(key)
    running.delete(key)
  })
  return { worker, running }
}

/** Two processes. In the first, the job `slow` does not return until `finish` is resolved. */
async function pair(options: ClusterOptions = {}) {
  const given = { slots: 64, handoverTimeoutMs: 5000, ...options }
  const scene = await started(given)
  const other = await started(given, scene.env, scene.registry)
  const finish = new Deferred<void>()
  const keys = keysOf(40)
  await scene.cluster.distribute(keys)
  const hold = { slow: '' }
  const a = await employ(scene.cluster, 'a', (key) => key === hold.slow && finish.promise)
  const b = await employ(other.cluster, 'b')
  await scene.pass(0)
  const slow = (hold.slow = [...a.running][0]!)
  const elsewhere = keys.filter((key) => slotOf(key, 64) !== slotOf(slow, 64))
  return { ...scene, a, b, keys, slow, elsewhere, finish }
}

const WAYS: Record<string, (cluster: Cluster) => Promise<unknown>> = {
  'worker.stop()': (cluster) => cluster.worker('a').stop(),
  'destroy()': (cluster) => cluster.destroy(),
  'endJobs()': (cluster) => cluster.endJobs(),
  'leave()': (cluster) => cluster.leave('a'),
  'stepAside()': (cluster) => cluster.stepAside('a'),
  'drain()': (cluster) => cluster.drain('a'),
}

describe.each(Object.entries(WAYS))('%s', (_, giveUp) => {
  test('moves each slot once its own jobs have returned', async () => {
    const { cluster, pass, b, keys, elsewhere, finish } = await pair()
    const done = giveUp(cluster)
    await pass(3000)
    expect(b.running).toEqual(new Set(elsewhere))
    finish.resolve()
    await pass(0)
    expect(b.running).toEqual(new Set(keys))
    await Promise.all([done, pass(100)])
  })

  test('moves a hanging job after handoverTimeoutMs', async () => {
    const { cluster, pass, b, slow } = await pair()
    const done = giveUp(cluster)
    await pass(4950)
    expect(b.running.has(slow)).toBe(false)
    await Promise.all([done, pass(200)])
    expect(b.running.has(slow)).toBe(true)
    expect(cluster.status().jobs!.problems).toMatchObject([{ key: slow, state: 'overdue' }])
  })
})

describe('a stop', () => {
  test.each(['worker.stop()', 'destroy()'])(
    'by %s during a handover keeps the lease of the job that is finishing',
    async (way) => {
      const { cluster, pass, b, slow, finish } = await pair()
      await cluster.leave('a')
      await pass(100)
      const stopped = vi.fn()
      void WAYS[way]!(cluster).then(stopped)
      await pass(3000)
      expect([b.running.has(slow), stopped.mock.calls.length]).toEqual([false, 0])
      finish.resolve()
      await pass(0)
      expect([b.running.has(slow), stopped.mock.calls.length]).toEqual([true, 1])
    },
  )

  test('is awaited by a second stop and by destroy(), even if the member has a new worker', async () => {
    const { cluster, pass, a, finish } = await pair()
    const stopped = vi.fn()
    void a.worker.stop()
    void a.worker.stop().then(stopped)
    await cluster.worker('a').start()
    void cluster.destroy().then(stopped)
    await pass(3000)
    expect(stopped).not.toHaveBeenCalled()
    finish.resolve()
    await pass(0)
    expect(stopped).toHaveBeenCalledTimes(2)
  })

  test('leaves the keys with their member if there is a restart grace period', async () => {
    const { cluster, pass, a, slow, finish } = await pair({ restartGraceMs: 10_000 })
    finish.resolve()
    await Promise.all([a.worker.stop(), pass(100)])
    expect(cluster.getKeyNode(slow)).toBe('a')
  })

  test('of all jobs by endJobs() lets no further worker start', async () => {
    const { cluster } = await started()
    await cluster.endJobs()
    await expect(cluster.worker('a').start()).rejects.toMatchObject({
      code: 'SKERRY_CLUSTER_CLOSED',
    })
  })
})

describe('a lease', () => {
  test('is renewed while the keys take long to load', async () => {
    const { cluster, registry, pass } = await started({ slots: 64 })
    await cluster.distribute(['first'])
    const { worker, running } = await employ(cluster, 'a')
    const epoch = worker.epochOf('first')
    await registry.addKeys(new Map([[0, ['second']]]))
    vi.spyOn(registry, 'keysIn').mockReturnValue(new Promise(vi.fn()))
    await pass(3000)
    expect([worker.epochOf('first'), [...running]]).toEqual([epoch, ['first']])
  })

  test('is renewed while jobs take long to start and to end', async () => {
    const { cluster, env, pass } = await started({ slots: 1, monitor: false })
    await cluster.join(at('a'))
    await cluster.distribute(keysOf(100))
    // Each start and each end blocks the process for 20 ms, so all of them take two leases.
    let blockedMs = 0
    const clock = env.monotonicMs.bind(env)
    vi.spyOn(env, 'monotonicMs').mockImplementation(() => clock() + blockedMs)
    const [worker, saved] = [cluster.worker('a'), [] as Promise<void>[]]
    const running = worker.run(async (_, { signal, checkpoint }) => {
      blockedMs += 20
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      blockedMs += 20
      saved.push(checkpoint.set('last'))
      await saved.at(-1)
    })
    await Promise.all([running, pass(5500)])
    await Promise.all([worker.stop(), pass(5500)])
    expect(await Promise.all(saved)).toHaveLength(100)
  })

  test('that is lost is replaced without waiting for a hanging job', async () => {
    const { registry, pass, a, b, slow, elsewhere } = await pair()
    const own = (await registry.sessions()).find(({ worker }) => worker === 'a')!
    await registry.closeSession(own.session)
    await pass(250)
    expect(new Set([...a.running, ...b.running])).toEqual(new Set([...elsewhere, slow]))
    expect(a.worker.rights()).toHaveLength(31)
  })

  test('registers all slots again if the first attempt was interrupted', async () => {
    const { cluster, registry, pass } = await started({ slots: 600, monitor: false })
    await employ(cluster, 'a')
    vi.spyOn(registry, 'beatSession').mockResolvedValueOnce('recovering')
    const reassert = vi
      .spyOn(registry, 'reassert')
      .mockImplementation(async (_, rights) => rights.map(({ slot }) => slot))
      .mockResolvedValueOnce([])
      .mockRejectedValueOnce(new Error('away'))
    await pass(500)
    expect(reassert.mock.calls.slice(2).flatMap(([, rights]) => rights)).toHaveLength(600)
  })

  test('registers all slots again if the registry restarts between two requests', async () => {
    const { cluster, registry, pass } = await started({ slots: 600, monitor: false })
    const { worker } = await employ(cluster, 'a')
    const head = await registry.head()
    vi.spyOn(registry, 'beatSession').mockResolvedValueOnce('recovering')
    const known = new Set<number>()
    const register = async (_: unknown, rights: readonly { slot: number }[]) =>
      rights.map(({ slot }) => (known.add(slot), slot))
    vi.spyOn(registry, 'reassert')
      .mockImplementation(register)
      .mockImplementationOnce(register)
      .mockImplementationOnce((session, rights) => {
        known.clear()
        vi.spyOn(registry, 'head').mockResolvedValueOnce({ ...head, run: 'next' })
        return register(session, rights)
      })
    await pass(250)
    expect([known.size, worker.rights().length]).toEqual([600, 600])
  })

  test('does not cover a grant from before a restart of the registry', async () => {
    const { cluster, registry, pass } = await started({ monitor: false })
    await cluster.join(at('a'))
    const keys = new Deferred<Map<number, string[]>>()
    vi.spyOn(registry, 'keysIn').mockResolvedValueOnce(new Map()).mockReturnValueOnce(keys.promise)
    const worker = cluster.worker('a')
    const starting = worker.start()
    await pass(0)
    vi.spyOn(registry, 'beatSession').mockResolvedValueOnce('recovering')
    vi.spyOn(registry, 'reassert').mockResolvedValue([])
    vi.spyOn(registry, 'claim').mockResolvedValue('recovering')
    await pass(250)
    keys.resolve(new Map())
    await starting
    expect(worker.rights()).toEqual([])
  })
})

describe('checkpoints', () => {
  async function reading(count: number) {
    const scene = await started({ monitor: false })
    await scene.cluster.join(at('a'))
    await scene.cluster.distribute(keysOf(count))
    const answer = new Deferred<string>()
    const requests = vi.spyOn(scene.registry, 'checkpoint').mockReturnValue(answer.promise)
    const results: unknown[] = []
    await scene.cluster.worker('a').run(async (_, { checkpoint }) => {
      results.push(await checkpoint.get().catch((error: Error) => error.name))
    })
    return { ...scene, answer, requests, results }
  }

  test('take turns, so that heartbeats do not queue behind them', async () => {
    const { pass, answer, requests, results } = await reading(1000)
    expect(requests).toHaveBeenCalledTimes(128)
    answer.resolve('7')
    await pass(0)
    expect(results).toEqual(Array(1000).fill(7))
  })

  test('that wait for their turn fail together when the registry is unreachable', async () => {
    const { pass, answer, requests, results } = await reading(1000)
    await pass(1000)
    answer.reject(skerryError('REGISTRY_UNAVAILABLE', 'no answer in time'))
    await pass(0)
    expect([requests.mock.calls.length, results]).toEqual([128, Array(1000).fill('SkerryError')])
  })
})

describe('a change of keys', () => {
  async function busy() {
    const scene = await started({ slots: 64 })
    const other = await started({ slots: 64 }, scene.env, scene.registry)
    await scene.cluster.distribute(keysOf(500))
    const { running } = await employ(scene.cluster, 'a')
    await scene.pass(0)
    return { ...scene, running, sender: other.cluster }
  }

  test('reloads only its own slots', async () => {
    const { registry, sender, running, pass } = await busy()
    const read = vi.spyOn(registry, 'keysIn')
    await sender.distribute(['new'])
    await pass(0)
    await sender.release(['key-1'])
    await pass(2000)
    expect([running.size, running.has('new'), running.has('key-1')]).toEqual([500, true, false])
    // The sender samples the first 16 slots, to see whether the keys are few.
    const byWorker = read.mock.calls.flat().filter(({ length }) => length !== 16)
    expect(byWorker).toEqual([[slotOf('new', 64)], [slotOf('key-1', 64)]])
  })

  test('is seen at once if it follows the first call of distribute', async () => {
    const { cluster, pass } = await started({ slots: 64 })
    const { running } = await employ(cluster, 'a')
    await pass(2000)
    for (const key of ['first', 'second']) {
      await cluster.distribute([key])
      await pass(0)
      expect(running).toContain(key)
    }
  })

  test('is not missed if it runs beside another', async () => {
    const { cluster, sender, running, pass } = await busy()
    await sender.distribute(['first'])
    await Promise.all([cluster.distribute(['one']), sender.distribute(['two'])])
    await pass(0)
    expect(running.size).toBe(503)
  })

  test('is not missed if its notice is lost', async () => {
    const { registry, sender, running, pass } = await busy()
    vi.spyOn(registry, 'publish').mockResolvedValueOnce()
    await sender.distribute(['unannounced'])
    await sender.distribute(['announced'])
    await pass(0)
    expect(running.size).toBe(502)
  })

  test('starts a key that was released and added again only after its job has returned', async () => {
    const { cluster, pass, a, slow, finish } = await pair()
    await cluster.release([slow])
    await pass(0)
    await cluster.distribute([slow])
    await pass(6000)
    expect(cluster.status().jobs).toMatchObject({ running: a.running.size, overdue: 1 })
    finish.resolve()
    await pass(0)
    expect([a.running.has(slow), cluster.status().jobs!.overdue]).toEqual([true, 0])
  })
})
