import { describe, expect, test, vi } from 'vitest'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { slotOf } from '../../src/cluster/ring/slots.ts'
import { HeldKeys } from '../../src/cluster/work/held-keys.ts'
import type { Job } from '../../src/cluster/work/jobs.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { at, started, working } from './virtual.ts'

// All times are simulated. A lease lasts 1,000 ms, and a worker beats every 250 ms.

describe('a worker', () => {
  test('claims and reasserts more slots than one request holds, and loses those that another has', async () => {
    const { registry, worker, job, pass } = await working({ slots: 600, monitor: false })
    expect(worker.rights()).toHaveLength(600)
    const revoked = vi.fn()
    worker.on('revoked', revoked)
    const lost = slotOf('k', 600)
    vi.spyOn(registry, 'beatSession').mockResolvedValueOnce('recovering')
    vi.spyOn(registry, 'claim').mockResolvedValue('recovering')
    vi.spyOn(registry, 'reassert').mockImplementation(async (_, rights) =>
      rights.map(({ slot }) => slot).filter((slot) => slot !== lost),
    )
    await pass(250)
    expect(revoked.mock.calls).toMatchObject([[{ reason: 'lost', slots: [{ slot: lost }] }]])
    expect([job.signal.aborted, worker.rights().length]).toEqual([true, 599])
  })

  test('without slots reasserts its session too', async () => {
    const { cluster, registry, pass } = await started({ monitor: false })
    await cluster.worker('idle').start()
    vi.spyOn(registry, 'beatSession').mockResolvedValueOnce('recovering')
    const reassert = vi.spyOn(registry, 'reassert').mockResolvedValue([])
    await pass(250)
    expect(reassert.mock.calls).toMatchObject([[{ worker: 'idle' }, []]])
  })

  test('that reasserts too late ends its jobs at once, and starts over in one new session', async () => {
    const { registry, jobs, pass } = await working()
    vi.spyOn(registry, 'beatSession').mockResolvedValueOnce('recovering')
    await pass(250)
    expect(jobs.map(({ signal }) => signal.aborted)).toEqual([true, false])
    expect(await registry.sessions()).toHaveLength(1)
  })

  test('that stops keeps its lease until its job has saved and returned, and then notifies the others', async () => {
    const { cluster, registry, pass } = await started({ handoverTimeoutMs: 5000 })
    await cluster.join(at('a'))
    await cluster.distribute(['k'])
    const [worker, jobs] = [cluster.worker('a'), [] as Job[]]
    let finish = (): void => {}
    await worker.run((_, job) => new Promise<void>((end) => (jobs.push(job), (finish = end))))
    const stopping = worker.stop()
    await pass(2000)
    await jobs[0]!.checkpoint.set('last')
    expect([worker.started, worker.rights(), jobs.length]).toEqual([false, [], 1])
    const publish = vi.spyOn(registry, 'publish')
    finish()
    await stopping
    expect(publish.mock.calls).toEqual([[{ type: 'changed' }]])
  })

  test('that loses its lease while it stops opens no new session', async () => {
    const { registry, worker, pass } = await working({ handoverTimeoutMs: 500 })
    worker.on('revoked', ({ waitUntil }) => waitUntil(new Promise(vi.fn())))
    await registry.closeSession((await registry.sessions())[0]!.session)
    const opened = vi.spyOn(registry, 'openSession')
    await Promise.all([worker.stop(), pass(500)])
    expect(opened).not.toHaveBeenCalled()
  })

  test('reports whatever its listener throws as an error', async () => {
    const { worker } = await working()
    const failed = vi.fn()
    await worker.on('error', failed).on('revoked', vi.fn().mockRejectedValue('no')).stop()
    const error = new Error('no', { cause: 'no' })
    expect(failed.mock.calls).toEqual([[{ type: 'error', nodeId: 'a', error }]])
  })

  test('hands slots to another process without waiting for a poll', async () => {
    const { env, registry, worker, pass } = await working({ monitor: false })
    const { cluster } = await started({ monitor: false }, env, registry)
    await cluster.join(at('b'))
    await cluster.worker('b').start()
    await pass(0)
    expect([worker, cluster.worker('b')].map((one) => one.rights().length)).toEqual([2, 2])
  })

  test('starts no job for a grant that arrives after its lease', async () => {
    const { cluster, registry, env } = await started({ monitor: false })
    await cluster.join(at('a'))
    const claim = registry.claim.bind(registry)
    vi.spyOn(registry, 'claim').mockImplementationOnce((...given) => {
      env.advance(1000)
      vi.spyOn(registry, 'openSession').mockRejectedValue(new Error('away'))
      return claim(...given)
    })
    const assigned = vi.fn()
    await cluster.worker('a').on('assigned', assigned).start()
    expect(assigned).not.toHaveBeenCalled()
  })

  test('reports a registry that fails, also as it stops, and has no epoch once its lease is over', async () => {
    const { registry, worker, job, env } = await working({ monitor: false })
    const errors: string[] = []
    worker.on('error', ({ error, nodeId }) => errors.push(`${nodeId} ${error.message}`))
    vi.spyOn(registry, 'beatSession').mockRejectedValue(new Error('beat'))
    vi.spyOn(registry, 'closeSession').mockRejectedValue(new Error('close'))
    await passTime(env, 250)
    expect(worker.epochOf('k')).toBe(job.epoch)
    vi.spyOn(env, 'monotonicMs').mockReturnValue(1000)
    expect(worker.epochOf('k')).toBeUndefined()
    await worker.stop()
    expect(errors).toEqual(['a beat', 'a close'])
  })

  test('pauses longer after each failure of a job, and ignores the failure of an aborted one', async () => {
    const { cluster, env, pass } = await started({ monitor: false })
    await cluster.join(at('a'))
    await cluster.distribute(['fails', 'aborts'])
    const [worker, failed, times] = [cluster.worker('a'), vi.fn(), [] as number[]]
    await worker.on('error', failed).run(async (key, { signal }) => {
      if (key === 'fails') times.push(env.monotonicMs())
      else await new Promise((end) => signal.addEventListener('abort', end))
      throw new Error('no')
    })
    while (times.length < 5) await pass(50)
    await worker.stop()
    expect(times[4]! - times[3]!).toBeGreaterThan(2 * (times[1]! - times[0]!))
    expect(failed).toHaveBeenCalledTimes(5)
  })
})

test('a drain fails if its member joins again, and so keeps its work', async () => {
  const { cluster, worker, pass } = await working({ handoverTimeoutMs: 5000 })
  worker.on('revoked', ({ waitUntil }) => waitUntil(new Promise(vi.fn())))
  await cluster.join(at('b'))
  await cluster.worker('b').start()
  await pass(250)
  const ended = vi.fn()
  cluster.drain('a').then(ended, ended)
  await pass(1000)
  expect(ended).not.toHaveBeenCalled()
  await cluster.join(at('a'))
  await pass(1000)
  expect(ended.mock.calls).toMatchObject([[{ code: 'SKERRY_DRAIN_CANCELLED' }]])
})

test('a second start says that the cluster runs already, or is destroyed', async () => {
  const { cluster } = await working()
  await expect(cluster.start()).rejects.toThrow('started already')
  await cluster.destroy()
  await expect(cluster.start()).rejects.toThrow('create a new one')
})

describe('a checkpoint', () => {
  const slotWithKey = new Map([[slotOf('k', 4), ['k']]])

  test('is refused after a release that the worker has not heard of, and the job is aborted', async () => {
    const { registry, job } = await working()
    await registry.removeKeys(slotWithKey)
    await expect(job.checkpoint.set(8)).rejects.toMatchObject({ code: 'SKERRY_JOB_MOVED' })
    expect([job.signal.aborted, await registry.checkpoint('k')]).toEqual([true, undefined])
  })

  test('of a job that a release has aborted is skipped once, and then refused', async () => {
    const { cluster, registry, job, pass } = await working()
    await cluster.release(['k'])
    await pass(250)
    await job.checkpoint.set(8)
    expect(await registry.checkpoint('k')).toBeUndefined()
    await expect(job.checkpoint.set(9)).rejects.toMatchObject({ code: 'SKERRY_JOB_MOVED' })
  })

  test('of a released job is refused even after its key is distributed again', async () => {
    const { cluster, job, jobs, pass } = await working()
    for (const verb of ['release', 'distribute'] as const) {
      await cluster[verb](['k'])
      await pass(250)
    }
    // The first save after a release is checked in another way than later ones.
    for (const value of [8, 9])
      await expect(job.checkpoint.set(value)).rejects.toMatchObject({ code: 'SKERRY_JOB_MOVED' })
    expect(await jobs[1]!.checkpoint.get()).toBeUndefined()
  })

  test('of a released job is refused if the registry can’t confirm the release', async () => {
    const { cluster, registry, job, pass } = await working()
    await cluster.release(['k'])
    await pass(250)
    vi.spyOn(registry, 'keysIn').mockRejectedValue(new Error('unreachable'))
    await expect(job.checkpoint.set(8)).rejects.toMatchObject({ code: 'SKERRY_JOB_MOVED' })
  })

  test('is refused, not skipped, if a drain had aborted its job before the release', async () => {
    const { cluster, pass } = await started({ handoverTimeoutMs: 5000 })
    await cluster.join(at('a'))
    await cluster.distribute(['k'])
    const jobs: Job[] = []
    await cluster.worker('a').run((_, job) => new Promise(() => jobs.push(job)))
    await cluster.join(at('b'))
    await cluster.worker('b').start()
    const drained = cluster.drain('a')
    await pass(250)
    await cluster.release(['k'])
    await pass(250)
    await expect(jobs[0]!.checkpoint.set(8)).rejects.toMatchObject({ code: 'SKERRY_JOB_MOVED' })
    await Promise.all([drained, pass(6000)])
  })

  test('is saved if the registry has only lost its key', async () => {
    const { registry, job } = await working()
    await registry.removeKeys(slotWithKey)
    const head = await registry.head()
    vi.spyOn(registry, 'head').mockResolvedValue({ ...head, life: 'after the loss' })
    await job.checkpoint.set(8)
    expect([job.signal.aborted, await job.checkpoint.get()]).toEqual([false, 8])
  })

  test('is refused if the registry knows of a newer holder, or keeps no checkpoints', async () => {
    const { registry, job } = await working()
    vi.spyOn(registry, 'saveCheckpoint').mockResolvedValue('moved')
    await expect(job.checkpoint.set(1)).rejects.toMatchObject({ code: 'SKERRY_JOB_MOVED' })
    Object.assign(registry, { checkpoint: undefined })
    await expect(job.checkpoint.get()).rejects.toThrow(/keeps no checkpoints/)
  })

  test('that finds its session gone ends its job without waiting for the next beat', async () => {
    const { registry, job, pass } = await working()
    await registry.closeSession((await registry.sessions())[0]!.session)
    const refused = expect(job.checkpoint.set(1)).rejects.toThrow(/k/)
    await pass(0)
    expect(job.signal.aborted).toBe(true)
    await Promise.all([refused, pass(200)])
  })
})

describe('the keys that a worker holds', () => {
  async function holding() {
    const env = new VirtualEnv()
    const registry = new EmbeddedRegistry(env)
    await registry.addKeys(new Map([0, 1].map((slot) => [slot, [`k${slot}`]])))
    const keys = new HeldKeys(env, registry, 1000)
    await keys.read([0, 1])
    return { env, registry, keys, head: await registry.head() }
  }

  test('are read again when they change, or once a period from a registry that reports no keysStamp', async () => {
    const { env, keys, head } = await holding()
    const { keysStamp, ...old } = head
    const follows = [await keys.follow(head), await keys.follow(head)]
    follows.push(await keys.follow({ ...head, keysStamp: `${keysStamp}1` }))
    for (const ms of [999, 1]) follows.push((env.advance(ms), await keys.follow(old)))
    expect(follows).toEqual([true, false, true, false, true])
  })

  test('go back to an emptied registry, except those of slots that have moved', async () => {
    const { registry, keys, head } = await holding()
    keys.retain((slot) => slot !== 1)
    await registry.removeKeys(await registry.keysIn([0, 1]))
    vi.spyOn(registry, 'head').mockResolvedValue({ ...head, life: 'next' })
    await keys.read([0])
    expect([keys.of(0), [...(await registry.keysIn([0, 1]))]]).toEqual([['k0'], [[0, ['k0']]]])
  })

  test('are answered from the cache if the registry hangs for half a second', async () => {
    const { env, registry, keys } = await holding()
    vi.spyOn(registry, 'keysIn').mockReturnValue(new Promise(vi.fn()))
    await Promise.all([keys.renew([0]), passTime(env, 500)])
    expect(keys.of(0)).toEqual(['k0'])
  })
})
