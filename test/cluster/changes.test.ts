import { expect, test, vi } from 'vitest'
import { createCluster } from '../../src/cluster.ts'
import { newMember } from '../../src/cluster/member.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { EventStream } from '../../src/cluster/view/event-stream.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { at, started, working } from './virtual.ts'

const CLOSED = { code: 'SKERRY_CLUSTER_CLOSED' }

test('the options have the defaults of the manual, also where they are given as undefined', () => {
  expect(createCluster({ id: 'a', slots: undefined }).options).toEqual({
    ...{ id: 'a', name: 'my-cluster', prefix: 'skerry', monitor: true, leaseMs: 10_000 },
    ...{ heartbeatIntervalMs: 30_000, heartbeatTimeoutMs: 5000 },
    ...{ heartbeatConcurrency: 16, heartbeatMaxFailures: 3 },
    ...{ slots: 4096, ring: 'slots', virtualNodes: 160, balanceFactor: 1.05 },
    ...{ moveConcurrency: 64, handoverTimeoutMs: 30_000, restartGraceMs: 0 },
  })
})

test('a cluster that has not started knows no leader and no member', () => {
  expect(createCluster({ id: 'a' }).status()).toEqual({
    ...{ id: 'a', leader: '', term: 0, version: 0, recovering: false, members: [] },
  })
})

test('a snapshot that a restart of the registry has overtaken is read again', async () => {
  const { cluster, registry } = await started({ monitor: false })
  const overtaken = { ...(await registry.read()), run: 'another', version: 9 }
  vi.spyOn(registry, 'changesAfter').mockResolvedValue(undefined)
  vi.spyOn(registry, 'read').mockResolvedValueOnce(overtaken)
  const members = [newMember(at('a'), 1)]
  await registry.commit({ base: 0, members, left: [], moves: [], owners: [] })
  expect(await cluster.getNodeKeys('a')).toEqual([])
})

test('a second start is refused and harms nothing, and a failed one closes the registry', async () => {
  const { cluster, registry } = await started()
  await expect(cluster.start()).rejects.toMatchObject(CLOSED)
  await expect(cluster.connect()).rejects.toMatchObject(CLOSED)
  await cluster.join(at('a'))
  await expect(started({ slots: 5 }, undefined, registry)).rejects.toThrow(/number of slots/)
  expect(registry.isOpen).toBe(false)
})

test('a destroyed cluster refuses every call that needs its registry', async () => {
  const { cluster } = await working()
  await cluster.destroy()
  for (const verb of ['leave', 'drain', 'stepAside', 'getNodeKeys', 'pingNode'] as const)
    await expect(cluster[verb]('a'), verb).rejects.toMatchObject(CLOSED)
  await expect(cluster.release(['k'])).rejects.toMatchObject(CLOSED)
  expect(() => cluster.worker('a')).toThrow(expect.objectContaining(CLOSED))
})

test('the status names the leader, its term, the version and the members in order', async () => {
  const { cluster, pass, prober } = await started({ heartbeatTimeoutMs: 77 })
  for (const id of ['b', 'a']) await cluster.join(at(id))
  await pass(100)
  expect(cluster.status()).toMatchObject({
    ...{ id: 'own', leader: 'own', term: 1, version: 2, recovering: false },
    members: ['a', 'b'].map((id) => ({ id, slots: 2 })),
  })
  await cluster.join({ ...at('b'), address: '::1' })
  await cluster.pingNode('b')
  expect(prober.probe).toHaveBeenLastCalledWith('http://[::1]:1/', 77)
})

test('a process that missed a notice still finds the members that another one added', async () => {
  const first = await started({ monitor: false })
  const { cluster } = await started({ monitor: false }, first.env, first.registry)
  vi.spyOn(first.registry, 'publish').mockResolvedValue()
  await first.cluster.join(at('a'))
  expect(await cluster.getNodeKeys('a')).toEqual([])
  await first.cluster.join(at('b'))
  await cluster.leave('b')
  expect(cluster.members()).toMatchObject([{ id: 'a' }])
})

test('the fallbacks of a key follow the members', async () => {
  const { cluster } = await started()
  await cluster.join(at('a'))
  expect(cluster.getKeyNodes('k', 2)).toEqual(['a'])
  await cluster.join(at('b'))
  expect(cluster.getKeyNodes('k', 2).sort()).toEqual(['a', 'b'])
})

test('a member that joins by another process keeps its worker, and outgrows its removed self', async () => {
  const { env, registry, pass } = await working()
  const { cluster } = await started({ monitor: false }, env, registry)
  const { hasWorker, incarnation } = await cluster.join(at('a'))
  await cluster.leave('a')
  await pass(50)
  expect([hasWorker, (await cluster.join(at('a'))).incarnation > incarnation]).toEqual([true, true])
})

test.each([
  ['suspect', { stopped: true, ready: false }],
  ['dead', { ready: true }],
] as const)(
  'a %s member that steps aside is away since its first failure',
  async (status, then) => {
    const { cluster, registry } = await started({ monitor: false })
    const members = [{ ...newMember(at('a'), 1), status, failures: 2, awaySinceMs: 7 }]
    await registry.commit({ base: 0, members, left: [], moves: [], owners: [] })
    await cluster.stepAside('a')
    const health = { status, draining: false, failures: 2, awaySinceMs: 7, ...then }
    expect(cluster.getNodeHealth('a')).toEqual(health)
    await cluster.resetNodeFailures('a')
    expect(cluster.getNodeHealth('a')).toMatchObject({ status: 'alive', failures: 0, ...then })
  },
)

test('a drain waits for the jobs of its member, and fails if the cluster ends before', async () => {
  const { cluster, worker, pass } = await working({ monitor: false })
  await cluster.join(at('b'))
  await cluster.worker('b').start()
  await pass(300)
  let finish = (): void => {}
  worker.on('revoked', ({ waitUntil }) => waitUntil(new Promise<void>((end) => (finish = end))))
  const ended = vi.fn()
  cluster.drain('a').then(ended, ended)
  await pass(500)
  const { version } = cluster.status()
  cluster.drain('a').catch(ended)
  await pass(100)
  expect([ended.mock.calls, cluster.status().version]).toEqual([[], version])
  finish()
  await cluster.destroy()
  await pass(100)
  expect(ended.mock.calls).toMatchObject([[CLOSED], [CLOSED]])
})

test('keys that are stored count as distributed, though their rebalancing fails', async () => {
  const { cluster, registry, errors } = await started({ monitor: false })
  vi.spyOn(registry, 'head').mockRejectedValue(new Error('away'))
  expect([await cluster.distribute(['k']), errors]).toEqual([1, ['away']])
})

test('more keys than one batch holds are all counted', async () => {
  const { cluster } = await started({ monitor: false })
  const keys = Array.from({ length: 100_001 }, (_, n) => `${n}`)
  expect([await cluster.distribute(keys), await cluster.release(keys)]).toEqual([100_001, 100_001])
})

test('a job starts and ends with its key, without waiting for a poll', async () => {
  const { cluster, jobs, pass } = await working()
  await cluster.distribute(['new'])
  await cluster.release(['k'])
  await pass(0)
  expect(jobs.map(({ signal }) => signal.aborted)).toEqual([true, false])
})

test('a change outwaits a recovery that takes more than 100 attempts', async () => {
  const { cluster, registry, pass } = await started({ monitor: false })
  const commit = vi.spyOn(registry, 'commit')
  for (let n = 0; n < 110; n++) commit.mockResolvedValueOnce('recovering')
  const [joined] = await Promise.all([cluster.join(at('a')), pass(20_000)])
  expect(joined.id).toBe('a')
})

test('an emptied registry keeps who joined it first, gets the others back, and is reported', async () => {
  const env = new VirtualEnv()
  const [old, emptied] = [new EmbeddedRegistry(env), new EmbeddedRegistry(env, { shared: true })]
  const { cluster, errors } = await started({ monitor: false }, env, old)
  for (const id of ['a', 'b', 'a']) await cluster.join(at(id))
  await (await started({ monitor: false }, env, emptied)).cluster.join({ ...at('b'), port: 2 })
  for (const verb of ['head', 'read', 'restore', 'commit'] as const)
    vi.spyOn(old, verb).mockImplementation(emptied[verb].bind(emptied) as never)
  await cluster.getNodeKeys('a').then(() => cluster.getNodeKeys('a'))
  expect(cluster.status().members).toMatchObject([
    { id: 'a', slots: 2 },
    { id: 'b', slots: 2, port: 2 },
  ])
  expect(errors).toEqual([expect.stringContaining('lost its data')])
})

test('a loop that is 10,000 events behind gets those, and fails at the first that it lost', async () => {
  class Counter extends EventStream<{ type: 'count'; n: number }> {
    count = (n: number) => this.publish({ type: 'count', n })
  }
  const counter = new Counter(new VirtualEnv(), () => ({ type: 'count', n: -1 }))
  const events = counter.events()
  for (let n = 1; n <= 10_001; n++) counter.count(n)
  await events.next()
  counter.count(10_002)
  let last = 0
  const read = async () => {
    for await (const { n } of events) last = n
  }
  await expect(read()).rejects.toMatchObject({ code: 'SKERRY_EVENTS_OVERRUN' })
  expect(last).toBe(10_000)
})
