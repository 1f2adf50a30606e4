import { expect, onTestFinished, test, vi } from 'vitest'
import { Cluster } from '../../src/cluster/cluster.ts'
import { resolveClusterOptions } from '../../src/cluster/options.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import { createKeyGenerator } from '../../src/events/log/key.ts'
import { type EventLog, openEventLog } from '../../src/events/log/log.ts'
import { Records } from '../../src/events/log/records.ts'
import type { PeerTransport } from '../../src/events/peers/transport.ts'
import { EventMembership } from '../../src/events/server/membership.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'

const INCOMPLETE = { code: 'SKERRY_EVENTS_INCOMPLETE' }
const EVENTS = 12
const IDS = ['a', 'b', 'c', 'd']

/** Nodes that store events, in simulated time. */
class Site {
  readonly env = new VirtualEnv()
  registry = new EmbeddedRegistry(this.env, { shared: true })
  readonly disks = new Map<string, { events: MemoryEngine; hints: MemoryEngine }>()
  readonly nodes = new Map<
    string,
    { log: EventLog; coordinator: Coordinator; cluster: Cluster; membership: EventMembership }
  >()
  readonly keys: string[] = []
  replicationFactor = 2
  readonly #transport: PeerTransport = {
    put: async ({ id }, { key, text }) => (await this.#reach(id)).writeReplica(key, text),
    get: async ({ id }, key) => (await this.#reach(id)).readReplica(key),
    range: async ({ id }, range) => (await this.#reach(id)).rangeReplicas(range),
  }

  #reach(id: string): Promise<EventLog> {
    const node = this.nodes.get(id)
    return node ? Promise.resolve(node.log) : Promise.reject(new Error('away'))
  }

  async start(...ids: string[]): Promise<void> {
    const { env, registry, replicationFactor } = this
    for (const id of ids) {
      const { events = new MemoryEngine(), hints = new MemoryEngine() } = this.disks.get(id) ?? {}
      this.disks.set(id, { events, hints })
      const log = await openEventLog(events, { env })
      const options = { env, id, replicationFactor, engine: hints, transport: this.#transport }
      const coordinator = new Coordinator(log, options).on('error', vi.fn())
      const failed = (error: unknown) => expect.unreachable(String(error))
      const membership = new EventMembership({ env, id, options, coordinator, log, hints, failed })
      const prober = { probe: vi.fn(), close: vi.fn() }
      const cluster = new Cluster({
        env,
        registry,
        prober,
        options: resolveClusterOptions({ slots: 4, monitor: false }, id),
      })
      this.nodes.set(id, { log, coordinator, cluster, membership })
      membership.follow(cluster)
      await cluster.start()
      await cluster.join({ id, address: id, port: 1 })
      membership.joined()
      await this.pass(100)
    }
  }

  async stop(...ids: string[]): Promise<void> {
    for (const id of ids) {
      const { cluster, membership, coordinator, log } = this.nodes.get(id)!
      this.nodes.delete(id)
      await Promise.all([cluster.destroy(), membership.close(), coordinator.close()])
      log.close()
    }
  }

  /** Stops all nodes, and loses the disk of `a` with the registry on it. */
  async loseRegistry(): Promise<void> {
    await this.stop(...this.nodes.keys())
    this.disks.delete('a')
    this.registry = new EmbeddedRegistry(this.env, { shared: true })
  }

  async scanned(id: string): Promise<number> {
    let count = 0
    for await (const batch of this.nodes.get(id)!.coordinator.scanTexts()) count += batch.length
    return count
  }

  members(id: string): string[] {
    return this.nodes
      .get(id)!
      .cluster.members()
      .map((member) => member.id)
  }

  pass(ms: number) {
    return passTime(this.env, ms, ms / 10)
  }
}

/** Four nodes with events, of which `c` has each. */
async function filled(replicationFactor = 2): Promise<Site> {
  const site = Object.assign(new Site(), { replicationFactor })
  onTestFinished(() => site.stop(...site.nodes.keys()))
  await site.start(...IDS)
  site.keys.push(
    ...Array.from({ length: EVENTS }, createKeyGenerator({ env: site.env, process: 1, node: 'c' })),
  )
  for (const key of site.keys) await site.nodes.get('c')!.coordinator.put(key, 1)
  return site
}

test('after the registry is lost, reads are refused until the members are back', async () => {
  const site = await filled()
  await site.loseRegistry()
  await site.start('a')
  await site.stop('a')
  await site.start('a')
  const { coordinator } = site.nodes.get('a')!
  expect(coordinator.status().awaitsMembers).toBe(true)
  await expect(site.scanned('a')).rejects.toMatchObject(INCOMPLETE)
  await expect(coordinator.get(site.keys[0]!)).rejects.toMatchObject(INCOMPLETE)
  await site.start('b')
  expect(site.members('a')).toEqual(IDS)
  for (const id of ['a', 'b']) await expect(site.scanned(id)).rejects.toMatchObject(INCOMPLETE)
  await site.start('c', 'd')
  expect(await site.scanned('a')).toBe(EVENTS)
})

test('members that an earlier release saved return to a lost registry', async () => {
  const site = await filled()
  await site.loseRegistry()
  const hints = new MemoryEngine()
  const members = IDS.map((id) => ({ id, address: id, port: 1, zone: '', region: '', weight: 1 }))
  await new Records(hints, 'members/').write([{ key: 'latest', value: JSON.stringify(members) }])
  site.disks.get('b')!.hints = hints
  await site.start('b')
  expect((await site.registry.read()).members).toHaveLength(4)
  expect(site.nodes.get('b')!.log.isRefilling).toBe(false)
})

test('a member that left while a node was away stays gone', async () => {
  const site = await filled()
  await site.stop('b', 'd')
  await site.nodes.get('a')!.cluster.leave('d')
  await site.start('b')
  expect(site.members('b')).toEqual(['a', 'b', 'c'])
})

test('a node with a new disk stands in for no silent one until a sweep has reached all', async () => {
  const site = await filled()
  const { rows } = await site.nodes.get('a')!.log.rangeReplicas({ from: '', limit: 1 })
  await site.stop('a', 'c')
  site.disks.delete('a')
  await site.start('a')
  await site.stop('a')
  await site.start('a')
  for (const id of ['a', 'b']) {
    await expect(site.scanned(id)).rejects.toMatchObject(INCOMPLETE)
    await expect(site.nodes.get(id)!.coordinator.get(rows[0]![0])).rejects.toMatchObject(INCOMPLETE)
  }
  await site.start('c')
  await site.stop('c')
  expect(await site.scanned('b')).toBe(EVENTS)
})

test('a new member does not count as one that has lost its disk', async () => {
  const site = await filled()
  await site.stop('c')
  await site.start('e')
  expect(await site.scanned('e')).toBe(EVENTS)
})

test.each([1, 2])(
  'with %d replicas, a consumer on a lost disk skips no old event',
  async (replicas) => {
    const site = await filled(replicas)
    await site.loseRegistry()
    site.env.stepClock(3 * 86_400_000)
    await site.start('a')
    const handled: string[] = []
    site.nodes
      .get('a')!
      .coordinator.consume('billing', ({ key }) => handled.push(key), { lateMs: 1000 })
    await site.pass(30_000)
    await site.start('b', 'c', 'd')
    await site.pass(5000)
    expect(handled.sort()).toEqual(site.keys)
  },
)

test('an emptied registry neither makes a plain member a peer, nor drops a peer that rejoins without events', async () => {
  const site = new Site()
  onTestFinished(() => site.stop(...site.nodes.keys()))
  const plain = (id: string) => ({ id, address: id, port: 1, keepsEvents: false })
  await site.start('a', 'b')
  await site.nodes.get('a')!.cluster.join(plain('go-1'))
  await site.pass(100)
  await site.stop('a', 'b')
  site.registry = new EmbeddedRegistry(site.env, { shared: true })
  await site.start('c')
  await site.nodes.get('c')!.cluster.join(plain('b'))
  await site.start('a')
  await site.pass(60_000)
  const { log, cluster } = site.nodes.get('a')!
  expect(log.memberList?.ids.toSorted()).toEqual(['a', 'b', 'c'])
  expect(cluster.members().map(({ id }) => id)).toContain('go-1')
})
