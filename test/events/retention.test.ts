import { describe, expect, test } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { VirtualEnv } from './sim/env.ts'
import { SimNetwork } from './sim/network.ts'
import { SimNode, type SimNodeOptions } from './sim/node.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { openEventLog } from '../../src/events/log/log.ts'
import { resolveOptions } from '../../src/events/options.ts'
import { MemoryEngine } from '../../src/store/memory.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
/** The clock has to demand a drop for a tenth of the retention. */
const DROPPED_BY = HOUR + 20 * MINUTE

/** Nodes in one zone that keep events for an hour, in intervals of five minutes. */
async function cluster(size: number, options: Partial<SimNodeOptions> = {}) {
  const env = new VirtualEnv(1)
  const nodes = new Map<string, SimNode>()
  const network = new SimNetwork(env, nodes)
  const start = async (node: SimNode, own: Partial<SimNodeOptions> = {}) => {
    const kept = { interval: 'PT5M', retention: 'PT1H', replicationFactor: 2 } as const
    const { coordinator } = await node.start({ ...kept, ...options, ...own }, (life) =>
      network.transport(node.id, life),
    )
    for (const other of nodes.values()) if (other !== node) coordinator.addPeer({ id: other.id })
  }
  for (let index = 0; index < size; index++) {
    const node = new SimNode(env, index, { zone: 'z', region: 'r' })
    node.skewMs = 0
    nodes.set(node.id, node)
  }
  for (const node of nodes.values()) await env.pass(start(node))
  const list = [...nodes.values()] as [SimNode, SimNode, SimNode]
  const put = async () => {
    const { generateKey, coordinator } = list[0].running!
    const key = generateKey()
    await env.pass(coordinator.put(key, { key }, 'ALL'))
    return key
  }
  const holders = (key: string) => list.filter((node) => node.holds(key)).map(({ id }) => id)
  const setAvailable = (id: string, available: boolean) => {
    for (const node of list)
      if (node.id !== id) node.running?.coordinator.setAvailable(id, available)
  }
  return { env, network, nodes: list, put, holders, start, setAvailable }
}

const startOf = ({ running }: SimNode) => running!.log.start

async function keysOf(env: VirtualEnv, node: SimNode): Promise<string[]> {
  const keys: string[] = []
  const read = async () => {
    for await (const { key } of node.running!.coordinator.scan()) keys.push(key)
  }
  await env.pass(read())
  return keys
}

describe('events that are older than the retention', () => {
  test('go in whole intervals, on all nodes, and not before', async () => {
    const { env, nodes, put, holders } = await cluster(3)
    const first = await put()
    await env.advance(4 * MINUTE)
    const sameInterval = await put()
    await env.advance(6 * MINUTE)
    const later = await put()
    await env.advance(HOUR - 10 * MINUTE)
    expect(holders(first)).toHaveLength(2)
    await env.advance(DROPPED_BY - HOUR)
    expect([first, sameInterval].map(holders)).toEqual([[], []])
    // Each node looks once a minute.
    const starts = () => new Set(nodes.map(startOf)).size
    for (let minute = 0; minute < 4 && starts() > 1; minute++) await env.advance(MINUTE)
    expect(starts()).toBe(1)
    for (const node of nodes) {
      expect(await keysOf(env, node)).not.toContain(first)
      const { coordinator } = node.running!
      expect(await env.pass(coordinator.get(first))).toBeUndefined()
      expect(coordinator.status().log).toMatchObject({ start: startOf(node), waitingFor: [] })
    }
    expect(startOf(nodes[0]) <= keyAt(wallMs(env) - HOUR)).toBe(true)
    expect(later > startOf(nodes[0]) || holders(later).length === 0).toBe(true)
  })

  test('do not come back by a put, a replica, a hint or a repair', async () => {
    const { env, nodes, put, holders, start, setAvailable } = await cluster(3, {
      replicationFactor: 3,
    })
    const old = await put()
    const away = nodes[2]
    away.crash()
    setAvailable(away.id, false)
    const { generateKey, coordinator } = nodes[0].running!
    const hinted = generateKey()
    await env.pass(coordinator.put(hinted, {}, 'ONE'))
    await env.advance(DROPPED_BY)
    expect(holders(old)).toEqual([away.id])
    expect(holders(hinted)).toEqual([])
    expect(coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0 })
    const { log } = nodes[0].running!
    await expect(log.put(old, {})).rejects.toMatchObject({ code: 'SKERRY_EVENTS_EXPIRED' })
    await expect(log.writeReplica(old, '{}')).rejects.toThrow(/its interval was dropped/)

    await env.pass(start(away, { retention: undefined }))
    setAvailable(away.id, true)
    for (const node of nodes) {
      expect(await keysOf(env, node)).not.toContain(old)
      const report = await env.pass(node.running!.coordinator.repair())
      expect(report).toMatchObject({ copied: 0, missing: 0 })
    }
    expect(holders(old)).toEqual([away.id])
    away.crash()
    await env.pass(start(away))
    await env.advance(5 * MINUTE)
    expect(holders(old)).toEqual([])
    expect(away.running!.coordinator.status()).toMatchObject({ hints: 0, underReplicated: 0 })
  })

  test('stay while a clock is wrong, a node does not agree, or most are away', async () => {
    const { env, nodes, put, holders, start, setAvailable } = await cluster(3)
    const key = await put()
    nodes[0].skewMs = 400 * 24 * HOUR
    await env.advance(30 * MINUTE)
    expect(holders(key)).toHaveLength(2)
    nodes[0].skewMs = 0

    // A store that never deletes events doesn't tell where its log begins.
    const { log } = nodes[1].running!
    const range = log.rangeReplicas.bind(log)
    log.rangeReplicas = async (wanted) => ({ ...(await range(wanted)), log: undefined })
    await env.advance(DROPPED_BY)
    expect(holders(key)).toHaveLength(2)
    expect(nodes[0].running!.coordinator.status().log?.waitingFor).toEqual(['n1'])

    for (const node of nodes.slice(1)) {
      node.crash()
      setAvailable(node.id, false)
    }
    await env.advance(30 * MINUTE)
    expect(holders(key)).toHaveLength(2)
    expect(nodes[0].running!.coordinator.status().log?.waitingFor).toEqual(['n1', 'n2'])
    for (const node of nodes.slice(1)) {
      await env.pass(start(node))
      setAvailable(node.id, true)
    }
    await env.advance(30 * MINUTE)
    expect(holders(key)).toEqual([])
  })

  test('stay until the export of their interval is done, on every node', async () => {
    const exported: string[] = []
    let isFull = true
    const beforeDrop = async ({ from, below }: { from: string; below: string }) => {
      if (isFull) throw new Error('the disk is full')
      for await (const batch of nodes[1].running!.coordinator.scanTexts({ from, to: below })) {
        exported.push(...batch.map(({ key }) => key))
      }
    }
    const { env, nodes, put, holders, start } = await cluster(3)
    nodes[1].crash()
    await env.pass(start(nodes[1], { beforeDrop }))
    nodes[1].running!.coordinator.on('error', () => undefined)
    const keys = [await put(), await put()]
    await env.advance(10 * MINUTE)
    keys.push(await put())
    await env.advance(2 * HOUR)
    expect(keys.map(holders).flat()).toHaveLength(6)
    isFull = false
    await env.advance(5 * MINUTE)
    expect(exported).toEqual(keys)
    expect(keys.flatMap(holders)).toEqual([])
  })
})

test('a drop that was interrupted continues, and frees its space', async () => {
  const env = new VirtualEnv(1)
  const compacted: unknown[] = []
  class Engine extends MemoryEngine {
    isFull = false
    async compact(range: unknown) {
      compacted.push(range)
    }
    override write(...args: Parameters<MemoryEngine['write']>) {
      const isDelete = args[0].some((step) => 'key' in step && step.value === undefined)
      return this.isFull && isDelete ? Promise.reject(new Error('cut off')) : super.write(...args)
    }
  }
  const engine = new Engine()
  const log = await openEventLog(engine, { env, interval: 'PT5M' })
  const key = keyAt(wallMs(env))
  await log.put(key, {})
  engine.isFull = true
  const next = log.intervalOf(key).below
  await expect(log.dropBefore(next)).rejects.toThrow('cut off')
  expect(await log.get(key)).toBeUndefined()
  log.close()

  engine.isFull = false
  const again = await openEventLog(engine, { env, interval: 'PT5M' })
  expect(await again.dropBefore('')).toBe(1)
  expect(again).toMatchObject({ start: next, oldest: undefined })
  expect(compacted).toHaveLength(1)
  again.close()
})

test('a retention is a duration of weeks, days or hours', () => {
  const env = new VirtualEnv(1)
  const msOf = (retention?: string) => resolveOptions({ env, retention }).retentionMs
  expect(['P400D', 'P2W', 'PT36H', undefined].map(msOf)).toEqual([
    ...[400 * 24 * HOUR, 14 * 24 * HOUR, 36 * HOUR, undefined],
  ])
  for (const wrong of ['400', 'P0D', 'P1M', 'P1Y', 'p1d', 'PT', '']) {
    expect(() => msOf(wrong), wrong).toThrow(/retention/)
  }
})

test('with half of the nodes away, nothing is dropped', async () => {
  const { env, nodes, put, holders, setAvailable } = await cluster(4, { replicationFactor: 4 })
  const key = await put()
  for (const gone of nodes.slice(2)) {
    gone.crash()
    setAvailable(gone.id, false)
  }
  await env.advance(2 * HOUR)
  expect(holders(key)).toHaveLength(4)
})
