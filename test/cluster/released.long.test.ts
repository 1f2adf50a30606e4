import { beforeEach, expect, onTestFinished, test } from 'vitest'
import type { Cluster } from '../../src/cluster.ts'
import { slotOf } from '../../src/cluster/ring/slots.ts'
import { createServer, type Server } from '../../src/index.ts'
import { releasedBuild } from '../released/builds.ts'
import { PacedEnv } from './leases.ts'

const SLOTS = 60
const KEYS = Array.from({ length: 200 }, (_, index) => `key-${index}`)

type Release = { createServer: typeof createServer }

let time: PacedEnv
beforeEach(() => void (time = new PacedEnv()))

async function start(release: Release, id: string, registry?: string): Promise<Server> {
  const shared = registry === undefined ? {} : { registry }
  const cluster = { leaseMs: 400, slots: SLOTS, ...shared }
  const server = await release.createServer({ port: 0, memory: true, id, cluster }, time)
  onTestFinished(() => server.close())
  await server.listen()
  await expect.poll(() => server.status().cluster?.state).toBe('joined')
  return server
}

const shares = (cluster: Cluster) =>
  Object.fromEntries(cluster.status().members.map(({ id, slots }) => [id, slots]))

test.each(['this release', 'release 0.1.0'])(
  'nodes of both releases agree who works on what, and all workers get their share: %s keeps the registry',
  async (keeping) => {
    const released = await releasedBuild()
    const keeper = await start(keeping === 'this release' ? { createServer } : released, 'registry')
    const nodes = [
      await start(released, 'old', keeper.url),
      await start({ createServer }, 'new', keeper.url),
    ]
    const workers = await Promise.all(
      nodes.map(async ({ cluster, id }) => {
        const worker = cluster.worker(id)
        await worker.start()
        return worker
      }),
    )
    for (const { cluster } of [keeper, ...nodes]) {
      await expect.poll(() => shares(cluster)).toEqual({ old: 30, new: 30, registry: 0 })
    }
    await expect.poll(() => workers.map((worker) => worker.rights().length)).toEqual([30, 30])
    const owners = [keeper, ...nodes].map(({ cluster }) =>
      KEYS.map((key) => cluster.getKeyNode(key)),
    )
    expect(owners[1]).toEqual(owners[0])
    expect(owners[2]).toEqual(owners[0])

    const few = ['feed-1', 'feed-2', 'feed-3', 'feed-4']
    expect(new Set(few.map((key) => slotOf(key, SLOTS))).size).toBe(few.length)
    await nodes[1]!.cluster.distribute(few)
    for (const { cluster } of [keeper, ...nodes]) {
      const found = () => few.map((key) => cluster.getKeyNode(key)).sort()
      await expect.poll(found).toEqual(['new', 'new', 'old', 'old'])
    }
  },
)

test.each(['slots', 'rendezvous', 'maglev', 'ketama', 'crc32'] as const)(
  'the ring %s names the same owners and fallbacks as in the last release',
  async (ring) => {
    const found = []
    for (const release of [{ createServer }, await releasedBuild('7deacef')]) {
      const options = { ring, slots: SLOTS, weight: 0, monitor: false }
      const node = await release.createServer({ port: 0, memory: true, cluster: options })
      onTestFinished(() => node.close())
      await node.listen()
      for (const [id, weight] of Object.entries({ c: 1, a: 2.5, d: 1, b: 1 }))
        await node.cluster.join({ id, weight, address: '127.0.0.1', port: 1 })
      await node.cluster.leave('d')
      found.push(KEYS.map((key) => node.cluster.getKeyNodes(key, 3).join()))
    }
    expect(found[0]).toEqual(found[1])
  },
)
