import { expect, test, vi } from 'vitest'
import type { JobFunction } from '../../src/cluster.ts'
import { JobLog } from '../../src/cluster/server/job-log.ts'
import { statusFor } from '../../src/cluster/server/job-findings.ts'
import { Deferred } from '../../src/core/deferred.ts'
import { sleep } from '../../src/core/sleep.ts'
import { createServer, type Server } from '../../src/index.ts'
import type { Principal } from '../../src/server/access/access.ts'
import { redactedStatus } from '../../src/server/access/redaction.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { runningNode } from '../server/running.ts'
import { at, started } from './virtual.ts'

const aborted = (signal: AbortSignal) =>
  new Promise((resolve) => signal.addEventListener('abort', resolve))

const findingsOf = (node: Server) => node.status().fleet[0]!.findings ?? []

/** A worker in simulated time. */
async function running(keys: string[], work: (env: VirtualEnv) => JobFunction) {
  const { cluster, env } = await started({ monitor: false, leaseMs: 3_600_000 })
  await cluster.join(at('a'))
  await cluster.distribute(keys)
  await cluster.worker('a').run(work(env))
  const pass = (ms: number) => passTime(env, ms, 1000)
  return { cluster, pass, jobs: () => cluster.status().jobs! }
}

/** A node in simulated time, with a registry of its own that starts jobs at once. */
async function workingNode(keys: string[], work: (node: Server) => JobFunction) {
  const env = new VirtualEnv(1)
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const registry = new EmbeddedRegistry(env)
  const node = await runningNode({ id: 'ada', logger, cluster: { registry, monitor: false } }, env)
  await node.cluster.distribute(keys)
  await node.cluster.worker('ada').run(work(node))
  return { node, logger, pass: (ms: number) => passTime(env, ms, 500) }
}

test('a job is failing from its third error in a row until a retry has run for 30 s', async () => {
  const calls = { once: 0, thrice: 0 }
  const { pass, jobs } = await running(Object.keys(calls), () => async (key, { signal }) => {
    if (++calls[key as 'once'] <= (key === 'once' ? 1 : 3)) throw new Error('locked')
    await aborted(signal)
  })
  await pass(30_000)
  expect(jobs()).toEqual({
    ...{ running: 2, failing: 1, overdue: 0, failuresTotal: 4, overdueTotal: 0 },
    problems: [{ key: 'thrice', state: 'failing', error: 'locked', attempts: 3 }],
  })
  await pass(4000)
  expect(jobs()).toMatchObject({ failing: 0, problems: [] })
})

test('a job that always fails after a long timeout stays failing', async () => {
  const { pass, jobs } = await running(['k'], (env) => async () => {
    await sleep(env, 90_000)
    throw new Error('timeout')
  })
  await pass(350_000)
  expect(jobs().problems).toMatchObject([{ key: 'k', attempts: 3 }])
})

test('problems are bounded in number and length, and end with the release of their keys', async () => {
  const keys = Array.from({ length: 50 }, (_, index) => `${index}`.padEnd(1000, 'k'))
  const { cluster, pass, jobs } = await running(keys, () => () => {
    throw new Error('e'.repeat(1000))
  })
  await pass(3000)
  expect(jobs().failing).toBe(50)
  const lengths = jobs().problems.map(({ key, error }) => [key.length, error.length])
  expect(lengths).toEqual(Array(10).fill([200, 200]))
  await cluster.release(keys)
  await pass(0)
  expect(jobs()).toMatchObject({ failing: 0, problems: [] })
})

test('the log takes 20 failures a minute, counts the rest, and still takes overdue jobs', () => {
  const [env, warn] = [new VirtualEnv(), vi.fn()]
  const log = new JobLog(env, { info: vi.fn(), warn, error: vi.fn() })
  const problem = { key: 'k', state: 'failing', error: '', attempts: 1 } as const
  for (let count = 0; count < 100; count++) log.write(problem, 'no')
  log.write({ ...problem, state: 'overdue' }, 'late')
  env.advance(60_000)
  log.write(problem, 'no')
  expect(warn.mock.calls.slice(20).map(([fields]) => fields as object)).toEqual([
    { key: 'k', attempts: 1, err: 'late' },
    { key: 'k', attempts: 1, err: 'no', omitted: 80 },
  ])
})

test('a node shows failing and overdue jobs in its log, findings and metrics', async () => {
  const finish = new Deferred<void>()
  const failing = ['a', 'b', 'c', 'd', 'e']
  const { node, logger, pass } = await workingNode([...failing, 'hangs'], () => async (key) => {
    if (key !== 'hangs') throw new Error('the supplier\u001b\nanswers 401')
    await finish.promise
  })
  await node.cluster.release(['hangs'])
  await pass(30_500)
  expect(findingsOf(node).map(({ kind, says }) => `${kind} ${says}`)).toEqual([
    "jobs has an overdue job, 'hangs', in attempt 1: the job has not returned 30000 ms after its signal was aborted.",
    ...Array<unknown>(3).fill(
      expect.stringMatching(
        /^jobs has a failing job, '[a-e]', after \d+ attempts: the supplier answers 401\.$/,
      ),
    ),
    'jobs has 2 more failing jobs.',
  ])
  const logged = logger.warn.mock.calls.map(([{ key }]) => key as string)
  expect(logged).toEqual(expect.arrayContaining([...failing, 'hangs']))
  const metrics = await node.metrics.metrics()
  expect(metrics).toContain('skerry_cluster_jobs{state="failing"} 5')
  expect(metrics).toContain('skerry_cluster_jobs{state="overdue"} 1')
  expect(metrics).toContain('skerry_cluster_job_errors_total{reason="overdue"} 1')

  const limited = { may: () => false } as unknown as Principal
  const status = { ...node.status(), cluster: statusFor(node.status().cluster!, limited) }
  expect(JSON.stringify(redactedStatus(status, limited))).not.toMatch(/supplier|hangs/)

  finish.resolve()
  await node.cluster.release(failing)
  await pass(0)
  expect(findingsOf(node)).toEqual([])
})

test('a node with a worker says that a new registry starts no jobs yet', async () => {
  const env = new VirtualEnv(1)
  const node = await runningNode({ id: 'ada', cluster: {} }, env)
  expect(findingsOf(node)).toEqual([])
  await node.cluster.worker('ada').run(() => {})
  await passTime(env, 1000, 500)
  expect(findingsOf(node)).toMatchObject([
    { kind: 'jobs-waiting', says: expect.stringContaining('about 13 s') as string },
  ])
  await passTime(env, 14_000, 500)
  expect(findingsOf(node).filter(({ kind }) => kind === 'jobs-waiting')).toEqual([])
})

test('a node closes its store only after its jobs have returned', async () => {
  const finish = new Deferred<void>()
  const steps: string[] = []
  const { node, pass } = await workingNode(['k'], ({ state }) => async (_, { signal }) => {
    await aborted(signal)
    await finish.promise
    await state.set('polled/k', true)
    steps.push('stored')
  })
  node.onClose('drained', () => steps.push('drained'))
  const closed = node.close()
  await pass(25_000)
  finish.resolve()
  await closed
  expect(steps).toEqual(['stored', 'drained'])
})

test('a node gives up on a hanging job after handoverTimeoutMs, and logs it', async () => {
  const { node, logger, pass } = await workingNode(['k'], () => () => new Promise(() => {}))
  await Promise.all([node.close(), pass(30_500)])
  expect(logger.warn).toHaveBeenCalledWith(
    expect.objectContaining({ key: 'k' }),
    expect.stringContaining('has not returned'),
  )
})

test('with leaveOnShutdown, a node that stops is no longer a member', async () => {
  const host = await runningNode({ id: 'host', cluster: {} })
  for (const [id, leaveOnShutdown] of [
    ['leaves', true],
    ['stays', false],
  ] as const) {
    const node = await runningNode({ id, cluster: { registry: host.url, leaveOnShutdown } })
    await node.joined()
    await node.close()
  }
  await expect
    .poll(() => host.cluster.members())
    .toMatchObject([{ id: 'host' }, { id: 'stays', stopped: true }])
})

test.each([
  [{ cluster: { leaveOnShutdown: true }, events: {} }, 'keeps events'],
  [{ cluster: { leaveOnShutdown: true, restartGraceMs: 1000 } }, 'restartGraceMs'],
  [{ cluster: { leaveOnShutdown: 'yes' as never } }, 'true or false'],
])('leaveOnShutdown is refused in %j', async (options, why) => {
  await expect(createServer({ memory: true, ...options })).rejects.toThrow(why)
})
