import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Registry } from '@prometheus-io/client'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { exportEvents } from '../../src/events.ts'
import { type Member, newMember } from '../../src/cluster/member.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { type EventMember, followMembers } from '../../src/events/members.ts'
import { EventDamage } from '../../src/events/server/damage.ts'
import { KnownMembers } from '../../src/events/server/known-members.ts'
import { eventMetrics } from '../../src/events/server/metrics.ts'
import { openEventNode } from '../../src/events/server/node.ts'
import { resolveServerEvents, type ServerEventsOptions } from '../../src/events/server/options.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { scratchDir } from '../cli/command.ts'
import { passTime } from '../rules/time.ts'
import { runningNode } from '../server/running.ts'
import { trio } from './trio.ts'

const MINUTE_MS = 60_000

const member = (id: string, changes: Partial<EventMember> = {}): Member => ({
  ...newMember({ id, address: '127.0.0.1', port: 1, zone: 'z', region: 'r' }, 0),
  ...changes,
})

const roster = (...members: Member[]) => ({ life: 'first', version: 1, members })

const spiedLogger = () => ({ info: vi.fn(), warn: vi.fn(), error: vi.fn() })

async function eventNode(events: ServerEventsOptions = {}, directory?: string) {
  const [env, logger] = [new VirtualEnv(), spiedLogger()]
  const node = await openEventNode({
    ...{ env, logger, id: 'a', options: resolveServerEvents(events, env), directory },
    ...{ headers: () => ({}), tls: undefined, reach: undefined },
  })
  return { env, logger, node, key: keyAt(wallMs(env)) }
}

describe('the events of a node', () => {
  test.each([
    [1000, 5000],
    [30_000, 30_000],
  ])(
    'with replicaTimeoutMs %i, a request to a peer is ended after %i ms',
    async (replicaTimeoutMs, ms) => {
      const [{ node, key }, peer] = [
        await eventNode({ replicaTimeoutMs, putTimeoutMs: 60_000 }),
        await runningNode(),
      ]
      onTestFinished(() => node.close())
      const timeout = vi.spyOn(globalThis, 'setTimeout')
      onTestFinished(() => timeout.mockRestore())
      node.coordinator.addPeer({ id: 'b', url: peer.url })
      await Promise.allSettled([node.coordinator.getText(key)])
      expect(timeout).toHaveBeenCalledWith(expect.any(Function), ms)
    },
  )

  test('have the defaults of the manual', () => {
    expect(resolveServerEvents({}, new VirtualEnv())).toEqual({
      coordinator: { sweepIntervalMs: 600_000 },
      ...{ interval: 'P1D', closeGraceMs: 10_000, exportDirectory: undefined },
    })
  })

  test('are refused by a node that keeps none', async () => {
    const node = await runningNode()
    expect(() => node.events).toThrow(/option 'events'/)
  })

  test('log once a minute that a consumer waits for members', async () => {
    const { env, logger, node } = await eventNode({ replicationFactor: 3 })
    onTestFinished(() => node.close())
    node.coordinator.consume('billing', vi.fn())
    await passTime(env, 1.5 * MINUTE_MS, 1000)
    expect(node.coordinator.status().errors).toBeGreaterThan(10)
    expect(logger.warn).toHaveBeenCalledTimes(2)
  })

  test('log conflicts, handoffs, closed intervals and failures, and leave no timer', async () => {
    const options = { interval: 'PT5M', closeGraceMs: 0, replicationFactor: 2 } as const
    const { env, logger, node, key } = await eventNode(options)
    const { coordinator, log } = node
    const send = vi.fn().mockRejectedValueOnce(new Error('full')).mockResolvedValue(undefined)
    coordinator.on('_put', send).addPeer({ id: 'b' })
    coordinator.knowsPeers = true
    log.isRefilling = false
    await coordinator.put(key, 1, 'ONE')
    const failure = new Error('not today')
    const consumer = coordinator.consume('c', vi.fn().mockRejectedValueOnce(failure))
    await passTime(env, 10 * MINUTE_MS, 10_000)
    await consumer.close()
    expect(logger.warn).toHaveBeenCalledWith({ err: failure }, 'events')
    expect(logger.info.mock.calls.map(([fields]) => fields as object)).toEqual([
      { peer: 'b', events: 1 },
      { interval: { from: key, below: log.intervalOf(key).below } },
    ])
    const now = keyAt(wallMs(env))
    await log.put(now, 1)
    send.mockImplementation(() => log.put(now, 2))
    await coordinator.put(now, 1, 'ONE').then(() => coordinator.settled())
    expect(logger.error.mock.calls).toMatchObject([
      [{ key: now, nodes: ['a', 'b'] }, expect.stringContaining('different')],
    ])
    await node.close()
    expect(env.timers).toBe(0)
  })

  test.each([
    [{}, ['a', 'b'], 1],
    [{}, ['a'], 0],
    [{ sweepIntervalMs: 0 }, ['a', 'b'], 0],
  ])('with %j and the members %j begin with %d sweeps', async (options, ids, sweeps) => {
    const { node } = await eventNode(options)
    const members = ids.map((id) => member(id, { status: 'dead' }))
    node.membership.follow({ keepRoster: (_, save) => save(roster(...members)) })
    node.joined()
    await node.close()
    expect(node.coordinator.status().repair.sweeps).toBe(sweeps)
  })

  test('keep an export that is there, and call beforeDrop after it', async () => {
    const [exportDirectory, beforeDrop] = [join(scratchDir(), 'old'), vi.fn()]
    const options = { interval: 'PT5M', retention: 'PT1H', exportDirectory, beforeDrop } as const
    const { env, node, key } = await eventNode(options)
    onTestFinished(() => node.close())
    await node.coordinator.put(key, 1)
    beforeDrop.mockImplementationOnce(() => {
      writeFileSync(join(exportDirectory, readdirSync(exportDirectory)[0]!), 'kept')
      throw new Error('not yet')
    })
    env.stepClock(120 * MINUTE_MS)
    for (let minute = 0; minute < 20; minute++) {
      await passTime(env, MINUTE_MS)
      await node.coordinator.settled()
    }
    expect([beforeDrop.mock.calls.length, node.log.oldest]).toEqual([2, undefined])
    const [file] = readdirSync(exportDirectory)
    expect(readFileSync(join(exportDirectory, file!), 'utf8')).toBe('kept')
    expect(statSync(exportDirectory).mode & 0o777).toBe(0o700)
  })

  test('release their log if their hints can not be opened', async () => {
    const directory = scratchDir()
    writeFileSync(join(directory, 'hints'), 'a file')
    await expect(eventNode({}, directory)).rejects.toThrow(/hints/)
    await expect(eventNode({}, directory)).rejects.toThrow(/hints/)
  })
})

test('damaged hints are dropped once the node has joined and a repair has ended', async () => {
  const [env, watchDamage] = [new VirtualEnv(), vi.fn<(found: (key: string) => void) => void>()]
  const hints = Object.assign(new MemoryEngine(), { watchDamage })
  await hints.write([{ key: 'hint', value: Uint8Array.of(1) }])
  const repair = vi.fn().mockRejectedValueOnce(new Error('away')).mockResolvedValue(undefined)
  const damage = new EventDamage({ env, log: new MemoryEngine(), hints, repair, suspect: vi.fn() })
  const [found] = watchDamage.mock.calls[0]!
  const state = () => [repair.mock.calls.length, damage.found[1]![1].count, !!hints.get('hint')]
  found('hint')
  await passTime(env, 100)
  expect(state()).toEqual([0, 1, true])
  damage.joined()
  await passTime(env, 0)
  expect(state()).toEqual([1, 1, true])
  await passTime(env, 5000)
  expect(state()).toEqual([2, 0, false])
  found('another')
  damage.close()
  expect(env.timers).toBe(0)
})

test('each metric of events has the value of its figure', async () => {
  const { coordinator, key } = await trio()
  await coordinator.put(key(), 1, 'ALL')
  vi.spyOn(coordinator, 'status').mockReturnValue({
    ...coordinator.status(),
    ...{ inFlight: 2, hints: 3, underReplicated: 4, handedOff: 5, conflicts: 8, errors: 9 },
    ...{ repair: { sweeps: 6, copied: 7 }, log: undefined },
  })
  const registry = new Registry()
  eventMetrics(registry, coordinator)
  await registry.metrics()
  const lines = (await registry.metrics()).match(/(?<=^skerry_events_).*(?<!\} 0)$/gm)
  expect(lines).toEqual([
    'puts_total{level="ALL",verdict="acknowledged"} 1',
    ...['in_flight 2', 'hints 3', 'under_replicated 4', 'oldest_timestamp_seconds 0'],
    ...['handed_off_total 5', 'sweeps_total 6', 'repaired_total 7'],
    ...['conflicts_total 8', 'errors_total 9'],
  ])
})

describe('members', () => {
  async function following() {
    const { coordinator } = await trio()
    const addPeer = vi.spyOn(coordinator, 'addPeer')
    return { coordinator, addPeer, follow: followMembers(coordinator, 'a') }
  }

  test.each<[Partial<EventMember>, object]>([
    [{ weight: 2 }, { weight: 2 }],
    [{ zone: 'y' }, { zone: 'y', weight: 1 }],
    [{ zone: '' }, { zone: 'no zone', weight: 1 }],
    [{ region: 'q' }, { region: 'q', zoneInRegion: 'z', weight: 1 }],
    [
      { region: '', zone: '' },
      { region: 'no region', zoneInRegion: 'no zone', weight: 1 },
    ],
  ])('that differ by %j are placed at %j', async (changes, location) => {
    const { addPeer, follow } = await following()
    follow([member('a'), member('b', { ...changes, address: '[::1]' })])
    expect(addPeer.mock.calls).toEqual([[{ id: 'b', url: 'http://[::1]:1' }, location]])
  })

  test('are added as peers again only if their address changes or they rejoin, even after this node has left', async () => {
    const { coordinator, addPeer, follow } = await following()
    const setWeight = vi.spyOn(coordinator, 'setWeight')
    const setAvailable = vi.spyOn(coordinator, 'setAvailable')
    follow([member('a', { weight: 3, port: 9 }), member('b')])
    follow([member('b', { stopped: true })])
    follow([member('b', { port: 2, status: 'suspect' })])
    follow([])
    follow([member('b', { port: 2 })])
    expect(addPeer.mock.calls.map(([{ url }]) => String(url).at(-1))).toEqual(['1', '2', '2'])
    expect(setAvailable.mock.calls.map(([, isUp]) => isUp)).toEqual([true, false, true, true])
    expect(setWeight).toHaveBeenLastCalledWith(3)
  })

  test('are saved when they change, again after a failure, and read back as alive', async () => {
    const engine = new MemoryEngine()
    const write = vi.spyOn(engine, 'write').mockRejectedValueOnce(new Error('full'))
    const known = new KnownMembers(engine)
    await expect(known.keep(roster(member('a')))).rejects.toThrow('full')
    expect(known.read()).toBeUndefined()
    for (const status of ['dead', 'alive'] as const)
      await known.keep(roster(member('a', { status })))
    expect(write).toHaveBeenCalledTimes(2)
    expect(new KnownMembers(engine).read()).toEqual(roster(member('a')))
  })
})

describe('an export', () => {
  async function* batches(fails = false) {
    yield [{ key: 'a', text: '1' }]
    if (fails) throw new Error('away')
    yield ['b', 'c'].map((key) => ({ key, text: '1' }))
  }

  test('reports its progress, and is private even where a public part was left', async () => {
    const [file, onProgress] = [join(scratchDir(), 'events'), vi.fn()]
    writeFileSync(`${file}.part`, 'left', { mode: 0o644 })
    expect(await exportEvents(batches(), file, { onProgress })).toMatchObject({ events: 3 })
    expect([onProgress.mock.calls, statSync(file).mode & 0o777]).toEqual([[[1], [3]], 0o600])
  })

  test('that fails leaves the former file, and no part', async () => {
    const directory = scratchDir()
    writeFileSync(join(directory, 'events'), 'former')
    mkdirSync(join(directory, 'folder'))
    await expect(exportEvents(batches(true), join(directory, 'events'))).rejects.toThrow('away')
    await expect(exportEvents(batches(), join(directory, 'folder'))).rejects.toThrow('EISDIR')
    expect(readdirSync(directory)).toEqual(['events', 'folder'])
    expect(readFileSync(join(directory, 'events'), 'utf8')).toBe('former')
  })
})
