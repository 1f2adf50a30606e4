import { expect, test, vi } from 'vitest'
import { skerryError } from '../../src/core/errors.ts'
import type { StoreOpener } from '../../src/index.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { LagWatch } from '../../src/server/health/lag.ts'
import { Links } from '../../src/server/links/links.ts'
import { LinkLog } from '../../src/server/links/log.ts'
import { standingOf } from '../../src/server/links/standing.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { Store } from '../../src/store/store.ts'
import type { SyncEvent } from '../../src/sync/event.ts'
import type { Sync } from '../../src/sync/sync.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'
import { containing, logbook } from './logbook.ts'
import { runningNode } from './running.ts'
import { openVolume } from '../support/volume.ts'

const LEASE_LOST = expect.objectContaining({ code: 'SKERRY_LEASE_LOST' }) as Error

/** The part of a shared store that hands the replication lease to a server, and takes it back. */
function lease() {
  const held = { set: undefined as ((leads: boolean) => void) | undefined }
  const lead = (listener: (leads: boolean) => void) => {
    held.set = listener
    return () => (held.set = undefined)
  }
  return { lead, held }
}

test('a server replicates while it has the lease, and again each time that it gets it back', async () => {
  const { held, ...shared } = lease()
  const store: StoreOpener = {
    openVolume,
    open: async (env, node) =>
      Object.assign(await LocalStore.open(new MemoryEngine(), env, node), shared),
  }
  const office = await runningNode()
  const node = await runningNode({ memory: false, store, leader: office.url })
  for (const round of [1, 2]) {
    expect(node.status().leads).toBe(false)
    await expect(node.state.set('a', 0, { commit: 'ALL' })).rejects.toEqual(LEASE_LOST)
    await node.state.set('a', round)
    held.set!(true)
    await expect.poll(() => office.state.get('a'), { interval: 5 }).toMatchObject({ data: round })
    expect(node.status().leads).toBe(true)
    held.set!(false)
    await expect.poll(() => office.status().sync.links, { interval: 5 }).toEqual([])
  }
  await node.close()
  expect(held.set).toBeUndefined()
})

/** Links over engines that record their calls, and whose stop ends when the test says so. */
function noting(store: object) {
  const [calls, failed] = [[] as string[], vi.fn()]
  const stops: ((error?: Error) => void)[] = []
  let made = 0
  const make = () => {
    const id = ++made
    const note = (name: string) => () => void calls.push(`${name} ${id}`)
    return {
      ...{ start: note('start'), forget: note('forget'), accept: note('accept'), id },
      ...{ measureLag: note('lag'), leadership: id, use: (extension: unknown) => extension },
      fleet: { look: note('ping'), gossip: { changed: note('report') } },
      hasPeers: () => Promise.resolve(false),
      stop: () => new Promise((done, fail) => stops.push((why) => (why ? fail(why) : done(0)))),
    } as unknown as Sync
  }
  const aside = async (most: number) => Array.from({ length: most })
  return { links: new Links({ ...store, aside } as Store, make, failed), calls, stops, failed }
}

test('replication starts anew only after the previous one has ended, and once', async () => {
  const shared = lease()
  const { links, calls, stops, failed } = noting(shared)
  links.start()
  const set = shared.held.set!
  for (const leads of [true, true]) set(leads)
  await turnEnd()
  for (const leads of [false, false, true, false, true]) set(leads)
  stops[1]!()
  await turnEnd()
  expect([calls, stops.length]).toEqual([['start 1'], 2])
  stops[0]!(new Error('stuck'))
  await turnEnd()
  expect([calls, failed.mock.calls]).toEqual([['start 1', 'start 3'], [[new Error('stuck')]]])
  const stopped = vi.fn()
  void links.stop().then(stopped)
  set(true)
  await turnEnd()
  expect([links.running, stopped.mock.calls.length]).toEqual([false, 0])
  stops[2]!()
  await turnEnd()
  expect([calls.length, stopped.mock.calls.length]).toEqual([2, 1])
})

test('only the holder of the lease acts on peers; the others skip what they can, and refuse the rest', async () => {
  const shared = lease()
  const { links, calls } = noting(shared)
  const extension = links.extend((sync) => sync as never)
  const channel = { close: vi.fn() }
  const useAll = async () => {
    links.reportChanged()
    links.pingQuietPeers()
    links.accept(channel as never)
    await links.measureLag()
  }
  links.start()
  for (const leads of [true, false]) shared.held.set!(leads)
  await useAll()
  expect([calls, links.deferred]).toEqual([[], 1000])
  await expect(links.forget('shop')).rejects.toEqual(LEASE_LOST)
  for (const use of [extension, () => links.leadership]) expect(use).toThrow(LEASE_LOST)

  shared.held.set!(true)
  await useAll()
  await links.forget('shop')
  expect(calls.join()).toBe('report 2,ping 2,accept 2,lag 2,forget 2')
  expect([extension(), links.leadership]).toMatchObject([{ id: 2 }, 2])
  expect(channel.close).toHaveBeenCalledOnce()
})

const link = { peer: 'office', url: 'u', leads: true, open: true, unrepaired: [] }
const behind = { id: 'office', inStep: false, sinceMs: 7 }

test.each([
  [[{ ...link, leads: false }], [{ url: 'u', leads: false }], undefined],
  [[link], [], { id: 'office', inStep: true }],
  [[{ ...link, unrepaired: ['a/*'] }], [], behind],
  [[{ ...link, open: false }], [], behind],
  [[{ ...link, open: false, peer: undefined }], [], { id: 'u', inStep: false }],
  [[], [{ url: 'u', leads: true }], { id: 'u', inStep: false }],
  [[], [{ url: 'u', peer: 'office', leads: true }], behind],
  [
    [
      { ...link, peer: 'depot' },
      { ...link, open: false },
    ],
    [],
    behind,
  ],
])('with the links %j and the addresses %j, clients receive %j', (links, waiting, standing) => {
  const peers = [
    { peer: 'shop', endedMs: 1 },
    { peer: 'office', endedMs: 7 },
  ]
  expect(standingOf({ links, waiting, peers } as never)).toStrictEqual(standing)
})

const [peer, url, clockOffsetMs] = ['shop', 'u', 70_000]
const reason = skerryError('LEASE_LOST')

test.each<[SyncEvent, level: string, part: string, fields?: object]>([
  [{ type: 'drifted', peer, clockOffsetMs }, 'warn', 'too far apart'],
  [{ type: 'steadied', peer, clockOffsetMs }, 'info', 'together again'],
  [{ type: 'renewed', epoch: 'e', lossless: true }, 'info', 'corrected its timestamps'],
  [{ type: 'renewed', epoch: 'e' }, 'warn', 'fetches what it lacks'],
  [{ type: 'cloned', peer, addresses: [url] }, 'error', 'copied data directory'],
  [
    { type: 'unlinked', peer, url, reason },
    'warn',
    'lost',
    { peer, url, code: reason.code, reason: reason.message },
  ],
  [{ type: 'relocation', peer, url, refusal: undefined }, 'info', 'will move'],
  [
    { type: 'relocation', peer, url, refusal: 'no' },
    'warn',
    'not followed',
    { peer, url, reason: 'no' },
  ],
  [{ type: 'relocation-known', peer, url, refusal: undefined }, 'info', 'knows'],
  [
    { type: 'relocation-known', peer, url, refusal: 'no' },
    'warn',
    'not follow',
    { peer, url, reason: 'no' },
  ],
])('the event %j is logged as %s', (event, level, part, fields) => {
  const { logger, lines } = logbook()
  new LinkLog(logger).tell(event)
  expect(lines).toEqual([[level, containing(part), fields ?? { ...event, type: undefined }]])
})

test('a repair is logged again when its total grows, and is not done by the link of another peer', () => {
  const { logger, lines } = logbook()
  const log = new LinkLog(logger)
  const at = (total: number) => ({ ...link, repairing: { key: 'k', done: 1, total } })
  const open = { ...link, repairing: undefined }
  const others = [
    { ...open, peer: 'depot' },
    { ...open, unrepaired: ['k'] },
  ]
  for (const links of [[at(2)], [at(3)], others]) log.follow(links)
  expect(lines.map(([, message]) => message)).toEqual([
    'repairing',
    'repairing',
    'the repair was interrupted, and continues with the next link',
  ])
})

function lagWatch(measure: () => Promise<unknown>) {
  const [env, calls] = [new VirtualEnv(), [] as string[]]
  const [measured, failed] = [() => calls.push('measured'), () => calls.push('failed')]
  return { env, calls, watch: new LagWatch(env, { asked: vi.fn(), measure, measured, failed }) }
}

test('a failure to measure the lag is reported once until a measurement succeeds, and not after the stop', async () => {
  const outcomes = [false, false, true, false, true, false]
  const { env, calls, watch } = lagWatch(async () => {
    if (!outcomes.shift()) throw new Error('EIO')
  })
  for (let times = 0; times < 5; times++) await watch.fresh()
  const last = watch.fresh()
  watch.stop()
  await last
  expect(calls.join()).toBe('failed,measured,measured,measured,failed,measured,measured')
  expect(env.timers).toBe(0)
})

test('a status waits 250 ms for a store that hangs', async () => {
  const { env, watch } = lagWatch(() => new Promise(() => undefined))
  const answered = vi.fn()
  void watch.fresh().then(answered)
  await passTime(env, 249)
  expect(answered).not.toHaveBeenCalled()
  await passTime(env, 1)
  expect(answered).toHaveBeenCalled()
})
