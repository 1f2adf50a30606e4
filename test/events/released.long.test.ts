import { expect, onTestFinished, test } from 'vitest'
import { type ConsumedEvent, generateKey } from '../../src/events.ts'
import { createServer, type Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { PacedEnv } from '../cluster/leases.ts'
import { releasedBuild } from '../released/builds.ts'
import { PATIENT_EVENTS } from '../server/running.ts'
import { all } from './trio.ts'

const SLOTS = 12

/** Starts two nodes of this release and one of 0.9.0, on SQLite. Their pages are small, so that scans confirm several. */
async function startMixed() {
  const time = new PacedEnv()
  const start = async (create: typeof createServer, id: string, registry?: Server) => {
    const cluster = { leaseMs: 2000, slots: SLOTS, ...(registry && { registry: registry.url }) }
    const events = { ...PATIENT_EVENTS, replicationFactor: 3, pageRows: 5 }
    const node = await create({ id, port: 0, data: scratchDir(), cluster, events }, time)
    onTestFinished(() => node.close())
    await node.listen()
    await (await node.joined()).worker(id).start()
    return node
  }
  const host = await start(createServer, 'host')
  const old = await start((await releasedBuild('c1dcbf44')).createServer, 'old', host)
  const nodes = [host, old, await start(createServer, 'new', host)]
  const state = ({ id, events, cluster }: Server) => [
    events.status().peers,
    cluster.worker(id).rights().length,
  ]
  await expect.poll(() => nodes.map(state)).toEqual(nodes.map(() => [2, SLOTS / 3]))
  return { nodes, old }
}

test('a node of 0.9.0 replicates, confirms pages and shares a consumer with nodes of this release', async () => {
  const { nodes, old } = await startMixed()
  const stored: { key: string; event: { n: number } }[] = []
  const putThrough = async (some: readonly Server[]) => {
    for (const { events } of some) {
      const batch = Array.from({ length: 30 }, (_, at) => ({
        key: generateKey(),
        event: { n: stored.length + at },
      }))
      const results = await events.putMany(batch, some.includes(old) ? 'ALL' : 'QUORUM')
      expect(results.filter(({ status }) => status === 'rejected')).toEqual([])
      stored.push(...batch)
    }
  }
  const handled: { id: string; key: string }[] = []
  const expectEachOnce = () =>
    expect.poll(() => handled.map(({ key }) => key).sort()).toEqual(stored.map(({ key }) => key))

  await putThrough(nodes)
  for (const { events } of nodes) expect(await all(events.scan())).toEqual(stored)

  for (const { id, events, cluster } of nodes) {
    const handler = (batch: ConsumedEvent[]) =>
      handled.push(...batch.map(({ key }) => ({ id, key })))
    const options = { worker: cluster.worker(id), by: 'n', batchSize: 4, pollMs: 20 }
    events.consumeBatches('totals', handler, options)
  }
  await expectEachOnce()
  await putThrough(nodes)
  await expectEachOnce()
  expect(new Set(handled.map(({ id }) => id))).toEqual(new Set(['host', 'old', 'new']))

  await old.close()
  await putThrough(nodes.filter((node) => node !== old))
  await expectEachOnce()
})
