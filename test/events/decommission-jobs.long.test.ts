import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { Deferred } from '../../src/core/deferred.ts'
import { generateKey } from '../../src/events.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { run } from '../cli/in-process.ts'
import { directory } from '../server/directory.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { until } from '../support/redis-server.ts'
import { all } from './trio.ts'

const skerry = (at: Server, line: string) => run([...line.split(' '), '--url', at.url])
const isDraining = ({ cluster }: Server) => cluster.getNodeHealth('b').draining

/** Two members with a job each. Once aborted, the job of `b` waits for `finish`, and puts a last event. */
async function working({ replicationFactor = 1, isOnlyWorker = false }, ofB: ServerOptions = {}) {
  // A drain polls every tenth of a lease. A registry that is not shared grants leases at once.
  const cluster = { slots: 2, leaseMs: 10_000, registry: new EmbeddedRegistry(machineEnv) }
  const options = { cluster, events: { ...PATIENT_EVENTS, replicationFactor } }
  const start = () => runningNode({ id: 'b', ...options, ...ofB })
  const [a, b] = [await runningNode({ id: 'a', ...options }), await start()]
  await until(() => [a, b].every((node) => node.events.status().peers === 1))
  const [finish, job] = [new Deferred<void>(), { starts: 0, aborts: 0 }]
  onTestFinished(() => finish.resolve())
  if (!isOnlyWorker) await a.cluster.worker('a').run(() => undefined)
  await b.cluster.worker('b').run(async (_key, { signal }) => {
    job.starts++
    await once(signal, 'abort')
    job.aborts++
    await finish.promise
    await b.events.put(generateKey(), 'last reading')
  })
  await b.cluster.distribute([[...'0123456789'].find((key) => b.cluster.getKeyNode(key) === 'b')!])
  await until(() => job.starts === 1)
  return { a, b, start, job, finish }
}

test('a decommission takes the puts of its jobs until they have moved, and names the steps that are left', async () => {
  const { a, job, finish } = await working({})
  const command = skerry(a, 'cluster decommission b')
  await until(() => job.aborts === 1)
  finish.resolve()
  const { stdout, stderr } = await command
  expect(stdout).toMatch(/^b is decommissioned: .* It may be stopped\.\n$/)
  expect(stderr).toMatch(/skerry retire b.*skerry forget b/)
  expect(await all(a.events.scan())).toMatchObject([{ event: 'last reading' }])
})

test.for([
  [{ replicationFactor: 2 }, 'add a node first'],
  [{ isOnlyWorker: true }, 'DRAIN_IMPOSSIBLE'],
] as const)('a decommission that is refused at once disturbs no job: %j', async ([given, why]) => {
  const { a, b, job } = await working(given)
  expect((await skerry(a, 'cluster decommission b')).stderr).toContain(why)
  expect([job.aborts, isDraining(b), b.events.status().leaving]).toEqual([0, false, undefined])
})

test.for(['cancelled', 'add a node first'])(
  'the jobs return if the decommission ends while they move: %s',
  async (why) => {
    const { a, b, job, finish } = await working({})
    const command = skerry(a, 'cluster decommission b')
    await until(() => job.aborts === 1)
    if (why === 'cancelled')
      await fetch(`${b.url}/_skerry/events/decommission`, { method: 'DELETE' })
    else b.events.dropPeer({ id: 'a' })
    finish.resolve()
    expect((await command).stderr).toContain(why)
    expect([isDraining(b), b.events.status().leaving]).toEqual([false, undefined])
    await until(() => job.starts === 2)
  },
)

test('a node that restarts during its decommission takes no jobs until that is cancelled', async () => {
  const { a, b, start, finish } = await working({}, { memory: false, data: await directory() })
  finish.resolve()
  await fetch(`${b.url}/_skerry/events/decommission`, { method: 'POST' })
  await until(() => b.events.status().leaving === true)
  await b.close()
  const restarted = await start()
  await until(() => isDraining(restarted))
  expect((await skerry(a, 'cluster decommission b --cancel')).code).toBe(0)
  expect(isDraining(restarted)).toBe(false)
})

test("a cancelled decommission leaves the operator's own drain in place", async () => {
  const { a, b, finish } = await working({})
  finish.resolve()
  await b.cluster.drain('b')
  await fetch(`${b.url}/_skerry/events/decommission`, { method: 'POST' })
  expect((await skerry(a, 'cluster decommission b --cancel')).stdout).toContain('cluster join')
  expect(isDraining(b)).toBe(true)
})
