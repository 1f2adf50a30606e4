import { describe, expect, test, vi } from 'vitest'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { ReopeningRegistry } from '../../src/cluster/registry/reopening.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { at, started, working } from './virtual.ts'

describe('a cluster', () => {
  test('leaves no timer, session, leader or reader behind', async () => {
    const { env, registry, prober, cluster, worker, job, pass } = await working()
    const readers = [cluster.events(), worker.events()]
    await pass(500)
    await cluster.destroy()
    readers.push(cluster.events())
    expect([env.timers, job.signal.aborted, registry.isOpen]).toEqual([0, true, false])
    expect(await registry.sessions()).toEqual([])
    expect((await registry.head()).leadership.monitor).toBe('')
    expect(prober.close).toHaveBeenCalledOnce()
    for (const reader of readers) for await (const event of reader) expect(event).toBeDefined()
    const calls = (['head', 'publish'] as const).map((verb) => vi.spyOn(registry, verb))
    await registry.publish({ type: 'changed' })
    await pass(50)
    expect(calls.map(({ mock }) => mock.calls.length)).toEqual([0, 1])
  })

  test.each([true, false])(
    'reports each outage of its registry once (monitor: %s)',
    async (monitor) => {
      const { registry, errors, pass } = await started({ monitor })
      const poll = async () => {
        if (!monitor) await registry.publish({ type: 'changed' })
        await pass(100)
      }
      for (const expected of [['away'], ['away', 'away']]) {
        const head = vi.spyOn(registry, 'head').mockRejectedValue(new Error('away'))
        await poll().then(poll)
        head.mockRestore()
        await poll()
        expect(errors).toEqual(expected)
      }
    },
  )

  test('gives each join, stop and reset a higher incarnation, even within a millisecond', async () => {
    const { cluster } = await started()
    const { incarnation } = await cluster.join(at('a'))
    await cluster.join(at('a'))
    await cluster.resetNodeFailures('a')
    await cluster.stepAside('a')
    await cluster.stepAside('a')
    expect(cluster.members()).toMatchObject([{ incarnation: incarnation + 3, ready: false }])
  })

  test('keeps the worker of a member that joins again', async () => {
    const { cluster } = await working()
    expect(await cluster.join(at('a'))).toMatchObject({ hasWorker: true })
  })

  test('hands out one worker per id, and a new one after a stop', async () => {
    const { cluster, worker } = await working()
    expect(cluster.worker('a')).toBe(worker)
    await expect(worker.run(vi.fn())).rejects.toThrow(/runs one already/)
    await worker.stop()
    expect(cluster.worker('a')).not.toBe(worker)
    expect(() => cluster.worker('')).toThrow(/id/)
  })

  test('gives up a change after 100 conflicts', async () => {
    const { cluster, registry, env } = await started({ monitor: false })
    const commit = vi.spyOn(registry, 'commit').mockResolvedValue('stale')
    const joined = cluster.join(at('a')).catch((error: unknown) => error)
    await passTime(env, 24_000, 200)
    expect(await joined).toMatchObject({ code: 'SKERRY_CLUSTER_CONTENDED' })
    expect(commit).toHaveBeenCalledTimes(100)
  })

  test('gives one opinion at a time on the current incarnation, and vouches only if answered', async () => {
    const leader = await started({ id: 'leader' })
    const { incarnation } = await leader.cluster.join(at('a'))
    const { prober, registry, pass } = await started({}, leader.env, leader.registry)
    const notices: string[] = []
    registry.subscribe(({ type }) => notices.push(type))
    const ask = (asked: number) => registry.publish({ type: 'ask', id: 'a', incarnation: asked })
    await ask(incarnation - 1)
    await Promise.all([ask(incarnation), ask(incarnation), pass(1)])
    prober.probe.mockResolvedValue({ outcome: 'missed', tookMs: 0 })
    await Promise.all([ask(incarnation), pass(1)])
    expect(notices).toEqual(['ask', 'ask', 'ask', 'vouch', 'ask'])
    expect([prober, leader.prober].map(({ probe }) => probe.mock.calls.length)).toEqual([2, 0])
  })

  test('publishes the failure of a listener, and calls a listener that was added twice once', async () => {
    const { cluster, errors } = await started()
    const listener = () => Promise.reject(new Error('broken'))
    await cluster.on('joined', listener).on('joined', listener).join(at('a'))
    expect(errors).toEqual(['broken'])
  })
})

describe('a checkpoint', () => {
  test('holds 65,536 characters of JSON', async () => {
    const { job } = await working()
    await job.checkpoint.set('x'.repeat(65_534))
    for (const value of ['x'.repeat(65_535), undefined, 1n])
      await expect(job.checkpoint.set(value)).rejects.toMatchObject({
        code: 'SKERRY_CHECKPOINT_INVALID',
      })
    expect(await job.checkpoint.get()).toHaveLength(65_534)
  })

  test.each([
    ['fails', () => Promise.reject(new Error('away')), /away/],
    ['knows no session', () => Promise.resolve('unknown' as const), /recovers/],
  ])('is retried for one lease while the registry %s', async (_, answer, why) => {
    const { job, registry, pass } = await working()
    const save = vi.spyOn(registry, 'saveCheckpoint').mockImplementationOnce(answer)
    await Promise.all([job.checkpoint.set(1), pass(250)])
    save.mockClear().mockImplementation(answer)
    await Promise.all([expect(job.checkpoint.set(2)).rejects.toThrow(why), pass(1100)])
    expect([save.mock.calls.length, await job.checkpoint.get()]).toEqual([6, 1])
  })

  test('leaves the disk with its key, and so does a member that leaves', async () => {
    const [env, engine] = [new VirtualEnv(), new MemoryEngine()]
    const onDisk = () =>
      new EmbeddedRegistry(env, { openStore: () => LocalStore.open(engine, env) })
    const { cluster, pass } = await started({}, env, onDisk())
    for (const id of ['a', 'gone']) await cluster.join(at(id))
    await cluster.leave('gone')
    await cluster.distribute(['kept', 'released'])
    await cluster.worker('a').run((key, { checkpoint }) => checkpoint.set(key))
    await pass(100)
    await cluster.release(['released'])
    await cluster.destroy()
    const again = await started({}, env, onDisk())
    const checkpoints = ['kept', 'released'].map((key) => again.registry.checkpoint(key))
    expect(await Promise.all(checkpoints)).toEqual(['"kept"', undefined])
    expect(again.cluster.members()).toMatchObject([{ id: 'a' }])
    expect(await again.cluster.getNodeKeys('a')).toEqual(['kept'])
  })
})

describe('a worker', () => {
  test('extends its lease by reasserting its slots, while the registry recovers', async () => {
    const { registry, worker, job, pass } = await working()
    await pass(500)
    // The first heartbeat from now on finds a recovery, and no later one is answered.
    vi.spyOn(registry, 'beatSession')
      .mockResolvedValueOnce('recovering')
      .mockReturnValue(new Promise(vi.fn()))
    vi.spyOn(registry, 'reassert').mockResolvedValue([0, 1, 2, 3])
    await pass(1000)
    expect([job.signal.aborted, worker.rights().length]).toEqual([false, 4])
    await pass(500)
    expect([job.signal.aborted, worker.rights()]).toEqual([true, []])
  })

  test('hands nothing over while the registry grants nothing', async () => {
    const { cluster, registry, job, pass } = await working({ monitor: false })
    const head = registry.head.bind(registry)
    const recovery = vi
      .spyOn(registry, 'head')
      .mockImplementation(async () => ({ ...(await head()), recovering: true }))
    await cluster.leave('a').then(() => pass(500))
    expect(job.signal.aborted).toBe(false)
    recovery.mockRestore()
    await pass(500)
    expect(job.signal.aborted).toBe(true)
  })

  test('keeps its lease while claims on a slow line take longer than that', async () => {
    const { env, cluster, registry, pass } = await started({ slots: 2048 })
    const claim = registry.claim.bind(registry)
    vi.spyOn(registry, 'claim').mockImplementation(async (...given) => {
      await new Promise<void>((resolve) => env.setTimer(200, resolve))
      return claim(...given)
    })
    await cluster.join(at('a'))
    const [worker, revoked] = [cluster.worker('a'), vi.fn()]
    await Promise.all([worker.on('revoked', revoked).start(), pass(3000)])
    expect([worker.rights().length, revoked.mock.calls]).toEqual([2048, []])
  })

  test('ends its jobs before its lease runs out, though the registry hangs', async () => {
    const { registry, worker, job, pass } = await working()
    vi.spyOn(registry, 'beatSession').mockReturnValue(new Promise(vi.fn()))
    await pass(850)
    expect(job.signal.aborted).toBe(false)
    await pass(50)
    expect([job.signal.aborted, worker.rights()]).toEqual([true, []])
    await expect(job.checkpoint.set(1)).rejects.toMatchObject({ code: 'SKERRY_JOB_MOVED' })
  })

  test('that was fenced runs its job again under a higher epoch', async () => {
    const { registry, jobs, job, pass } = await working()
    await registry.closeSession((await registry.sessions())[0]!.session)
    await pass(300)
    expect(jobs.map(({ signal }) => signal.aborted)).toEqual([true, false])
    expect(jobs[1]!.epoch).toBeGreaterThan(job.epoch)
  })

  test('reports a failed handover, and leaves no timer for it', async () => {
    const { cluster, worker, env } = await working()
    const failed = vi.fn()
    worker.on('error', failed)
    worker.on('revoked', ({ waitUntil }) => waitUntil(Promise.reject(new Error('no'))))
    await cluster.destroy()
    expect([failed.mock.calls, env.timers]).toMatchObject([[[{ error: { message: 'no' } }]], 0])
  })
})

describe('a connection to a registry', () => {
  test('that is renewed closes the one before, and forwards notices until it is closed', async () => {
    const made: EmbeddedRegistry[] = []
    const connect = () => {
      made.push(new EmbeddedRegistry(new VirtualEnv()))
      return made.at(-1)!
    }
    const open = () => made.filter(({ isOpen }) => isOpen).length
    const [registry, heard] = [new ReopeningRegistry(connect), vi.fn()]
    registry.subscribe(heard)
    await registry.open(1).then(() => registry.open(1))
    await registry.publish({ type: 'changed' })
    expect([open(), heard.mock.calls.length]).toEqual([1, 1])
    await registry.close()
    await expect(registry.open(1)).rejects.toMatchObject({ code: 'SKERRY_CLUSTER_CLOSED' })
    expect(open()).toBe(0)
  })
})
