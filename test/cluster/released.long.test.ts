import { describe, expect, onTestFinished, test } from 'vitest'
import { type ConsumedEvent, generateKey } from '../../src/events.ts'
import { createServer, type Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { releasedBuild } from '../released/builds.ts'
import { PATIENT_EVENTS } from '../server/running.ts'
import { PacedEnv } from './leases.ts'

const SLOTS = 60
const KEYS = Array.from({ length: 200 }, (_, index) => `key-${index}`)

type Create = typeof createServer

async function start(create: Create, ...given: Parameters<Create>): Promise<Server> {
  const node = await create(...given)
  onTestFinished(() => node.close())
  await node.listen()
  await node.joined()
  return node
}

describe.each(['this release', '0.9.0'])('a mixed cluster whose registry is on %s', (hosting) => {
  /** Starts the host of the registry, a member of 0.9.0 and one of this release. */
  async function startMixed() {
    const released = (await releasedBuild('c1dcbf44')).createServer
    const time = new PacedEnv()
    const cluster = { leaseMs: 2000, slots: SLOTS }
    const common = { port: 0, events: PATIENT_EVENTS }
    const createHost = hosting === '0.9.0' ? released : createServer
    const host = await start(createHost, { ...common, id: 'host', memory: true, cluster }, time)
    const member = { ...common, cluster: { ...cluster, registry: host.url } }
    const oldOptions = { ...member, id: 'old', data: scratchDir() }
    const old = await start(released, oldOptions, time)
    const current = await start(createServer, { ...member, id: 'new', memory: true }, time)
    const nodes = [host, old, current]
    await expect.poll(() => nodes.map(({ events }) => events.status().peers)).toEqual([2, 2, 2])
    const upgrade = () => start(createServer, oldOptions, time)
    return { nodes, host, old, current, upgrade }
  }

  test('shares jobs, and hands them over with their checkpoints under higher epochs', async () => {
    const { nodes, old, current } = await startMixed()
    const keys = KEYS.slice(0, 8)
    const runs = new Map<string, { id: string; epoch: number; found: unknown }>()
    for (const { cluster, id } of [old, current]) {
      await cluster.worker(id).run(async (key, { epoch, checkpoint }) => {
        const found = await checkpoint.get()
        await checkpoint.set(epoch)
        runs.set(key, { id, epoch, found })
      })
    }
    await current.cluster.distribute(keys)
    const workers = () => keys.map((key) => runs.get(key)?.id)
    await expect.poll(() => new Set(workers())).toEqual(new Set(['old', 'new']))
    for (const { cluster } of nodes) {
      const agrees = () => keys.every((key) => cluster.getKeyNode(key) === runs.get(key)?.id)
      await expect.poll(agrees).toBe(true)
    }
    const moving = [...runs].filter(([, { id }]) => id === 'old')
    await old.close()
    await expect.poll(workers).toEqual(keys.map(() => 'new'))
    for (const [key, { epoch }] of moving) {
      expect(runs.get(key)!.found).toBe(epoch)
      expect(runs.get(key)!.epoch).toBeGreaterThan(epoch)
    }
  })

  test('replicates events, and keeps the progress of a shared consumer through the upgrade', async () => {
    const { nodes, host, old, current, upgrade } = await startMixed()
    const handled: { id: string; n: number }[] = []
    const consume = async ({ id, cluster, events }: Server) => {
      const worker = cluster.worker(id)
      await worker.start()
      const handler = ({ event }: ConsumedEvent) =>
        handled.push({ id, ...(event as { n: number }) })
      events.consume('totals', handler, { worker, by: 'n', pollMs: 20 })
    }
    const put: number[] = []
    const putThrough = async (node: Server) => {
      for (let count = 0; count < 10; count++) {
        const key = generateKey()
        const event = { n: put.push(put.length) - 1 }
        await node.events.put(key, event)
        expect(await host.events.get(key)).toEqual({ key, event })
      }
      await expect.poll(() => handled.map(({ n }) => n).sort((a, b) => a - b)).toEqual(put)
    }
    for (const node of [old, current]) await consume(node)
    const rights = () => [old, current].map(({ id, cluster }) => cluster.worker(id).rights().length)
    await expect.poll(rights).toEqual([SLOTS / 2, SLOTS / 2])
    for (const node of nodes) await putThrough(node)
    expect(new Set(handled.map(({ id }) => id))).toEqual(new Set(['old', 'new']))

    await old.close()
    const upgraded = await upgrade()
    await consume(upgraded)
    await putThrough(upgraded)
  })
})

test.each(['slots', 'rendezvous', 'maglev', 'ketama', 'crc32'] as const)(
  'the ring %s names the same owners and fallbacks as in 0.9.0',
  async (ring) => {
    const found = []
    for (const release of [{ createServer }, await releasedBuild('c1dcbf44')]) {
      const options = { ring, slots: SLOTS, weight: 0, monitor: false }
      const node = await start(release.createServer, { port: 0, memory: true, cluster: options })
      for (const [id, weight] of Object.entries({ c: 1, a: 2.5, d: 1, b: 1 }))
        await node.cluster.join({ id, weight, address: '127.0.0.1', port: 1 })
      await node.cluster.leave('d')
      found.push(KEYS.map((key) => node.cluster.getKeyNodes(key, 3).join()))
    }
    expect(found[0]).toEqual(found[1])
  },
)
