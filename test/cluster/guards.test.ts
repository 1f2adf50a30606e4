import { describe, expect, test } from 'vitest'
import { createRing } from '../../src/cluster.ts'
import {
  type Member,
  newMember,
  parseMember,
  probeUrl,
  withHealth,
} from '../../src/cluster/member.ts'
import { resolveClusterOptions } from '../../src/cluster/options.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { LOG_LENGTH } from '../../src/cluster/registry/registry.ts'
import { RegistryState } from '../../src/cluster/registry/state.ts'
import { perform } from '../../src/cluster/registry/verbs.ts'
import { parseTable } from '../../src/cluster/ring/table.ts'
import { addressOf, resolveServerCluster } from '../../src/cluster/server/options.ts'
import { eventsBetween } from '../../src/cluster/view/events.ts'
import { planFor, viewOf } from '../../src/cluster/view/view.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

const input = { id: 'a', address: 'host', port: 1 }
const member = (changes: Partial<Member> = {}): Member => ({ ...newMember(input, 1), ...changes })
const view = (members: Member[], owners = ['a']) =>
  viewOf({ run: 'run', version: 1, members, owners, faults: [] })

test.each([
  ['heartbeatIntervalMs', 1, 86_400_000],
  ['heartbeatTimeoutMs', 1, 86_400_000],
  ['leaseMs', 1, 86_400_000],
  ['handoverTimeoutMs', 1, 86_400_000],
  ['restartGraceMs', 0, 86_400_000],
  ['heartbeatConcurrency', 1, 10_000],
  ['heartbeatMaxFailures', 1, 1000],
  ['virtualNodes', 1, 100_000],
  ['slots', 1, 2 ** 20],
  ['moveConcurrency', 1, 2 ** 20],
  ['balanceFactor', 1, 10],
])('the option %s takes %d to %d', (name, least, most) => {
  const users: ((options: object) => unknown)[] = [(given) => resolveClusterOptions(given, 'id')]
  if (['virtualNodes', 'slots', 'balanceFactor'].includes(name)) users.push(createRing)
  for (const use of users) {
    for (const value of [least, most]) expect(() => use({ [name]: value })).not.toThrow()
    for (const value of [least - 1, most + 1, '2'])
      expect(() => use({ [name]: value })).toThrow(name)
  }
})

test.each(['name', 'prefix', 'id'])('the option %s takes 100 plain characters', (name) => {
  expect(() => resolveClusterOptions({ [name]: 'x'.repeat(100) }, 'id')).not.toThrow()
  for (const value of ['x'.repeat(101), 'a b', 1])
    expect(() => resolveClusterOptions({ [name]: value }, 'id')).toThrow(name)
})

test.each([
  { id: 'own' },
  { advertise: 'host' },
  { advertise: 'host:0' },
  { advertise: 'host:65536' },
  { registry: 'ftp://host' },
])('a node refuses the cluster options %j', (options) => {
  expect(() => resolveServerCluster(options as object, 'id')).toThrow(Object.keys(options)[0])
})

test.each([
  ['http://host:65535', 'http://host:65535/p'],
  ['https://host:1', 'https://host:1/p'],
  ['[::1]:1', 'http://[::1]:1/p'],
])('a node that advertises %s is probed at %s', (advertise, url) => {
  expect(probeUrl({ ...addressOf(advertise), path: '/p' })).toBe(url)
})

describe('a member', () => {
  test.each<[string, unknown, unknown]>([
    ...['id', 'address', 'zone', 'region', 'path'].map((field): [string, string, string] => {
      return [field, 'x'.repeat(1024), 'x'.repeat(1025)]
    }),
    ['meta', 'x'.repeat(16_382), 'x'.repeat(16_383)],
    ['port', 65_535, 65_536],
    ['port', 1, 1.5],
    ['weight', 1000, 1001],
    ['weight', 0, -1],
    ['zone', '😀', '\ud83d'],
  ])('has a bounded %s (%#)', (field, last, beyond) => {
    expect(() => newMember({ ...input, [field]: last }, 0)).not.toThrow()
    expect(() => newMember({ ...input, [field]: beyond }, 0)).toThrow(field)
  })

  const away = member({ restartGraceMs: 5, hasWorker: true, stopped: true, awaySinceMs: 7 })
  test.each(Object.keys(away).filter((field) => field !== 'meta'))(
    'is not read from a row with a damaged %s',
    (field) => {
      expect(parseMember('a', JSON.stringify(away))).toEqual(away)
      expect(() => parseMember('a', JSON.stringify({ ...away, [field]: [] }))).toThrow()
    },
  )

  test('stays stopped, since the same time, until it is alive and ready', () => {
    const after = (status: Member['status'], ready: boolean) =>
      withHealth(away, { status, ready, failures: 0 }, 99)
    for (const still of [after('alive', false), after('dead', true)])
      expect(still).toMatchObject({ stopped: true, awaySinceMs: 7 })
    expect([after('alive', true).stopped, after('alive', true).awaySinceMs]).toEqual([
      ...[undefined, undefined],
    ])
  })

  test.each<[Partial<Member>, Partial<Member>, string[]]>([
    ...['address', 'path', 'zone', 'region'].map((field): [object, object, string[]] => {
      return [{}, { [field]: 'other' }, ['joined']]
    }),
    [{}, { weight: 2 }, []],
    [{ status: 'suspect' }, { status: 'suspect', failures: 2 }, []],
    [{ status: 'dead' }, { status: 'dead', failures: 9 }, []],
    [{ status: 'dead' }, { status: 'suspect' }, ['revived']],
    [{ status: 'dead' }, { port: 2 }, ['revived']],
    [{}, { stopped: true, status: 'dead' }, ['stopped']],
    [{ stopped: true }, { stopped: true, status: 'dead' }, []],
    [{ stopped: true, status: 'dead' }, {}, ['joined']],
    [{}, { draining: true }, ['draining']],
    [{ draining: true }, { draining: true, failures: 1 }, []],
  ])('that changes from %j to %j causes %j', (was, is, types) => {
    const events = eventsBetween(view([member(was)]), view([member(is)]))
    expect(events.map(({ type }) => type)).toEqual(types)
  })

  test.each([{ weight: 2 }, { ready: false }, { hasWorker: true }])(
    'is named as the cause of a rebalancing after %j',
    (change) => {
      const before = view([member({ id: 'b' }), member()])
      const after = view([member({ id: 'b', failures: 1 }), member(change)], ['b'])
      expect(eventsBetween(before, after).at(-1)).toMatchObject({ nodeId: 'a', moved: 1 })
    },
  )

  test('keeps its slots when the last one dies, and loses them when it leaves', async () => {
    const ownersAfter = async (draft: object) =>
      (await planFor(view([member()]), draft, () => Promise.reject(new Error('no shares')))).owners
    expect(await ownersAfter({ members: [member({ status: 'dead' })] })).toEqual(['a'])
    expect(await ownersAfter({ left: ['a'] })).toEqual([''])
  })
})

test.each([
  '[["a","0"],["b","0"]]',
  '[["a","1,0"]]',
  '[["a","1-0"]]',
  '[["a","0-2"]]',
  '[["a","x"]]',
  '[[1,"0"]]',
])('%s is refused as a table of two slots', (text) => {
  expect(() => parseTable(text, 2)).toThrow()
})

test.each([
  [['close']],
  [['constructor']],
  [['lead', -1]],
  [['lead', 1.5]],
  [['closeSession', 1]],
  [['keysIn', {}]],
  [['campaign', 'a', []]],
  [['publish', { type: 'other', id: 'a', incarnation: 1 }]],
  [['commit', { base: 0, members: [], left: [], moves: [], owners: '[]', slots: 1_000_001 }]],
])('a registry refuses the request %j', async (request) => {
  await expect(perform(new EmbeddedRegistry(new VirtualEnv()), request)).rejects.toMatchObject({
    code: 'SKERRY_REQUEST_INVALID',
  })
})

describe('the state of a registry', () => {
  function state(recovering: boolean | 'whole' = false) {
    const made = new RegistryState('run', () => 0, recovering)
    made.agreeOnSlots(1)
    return made
  }
  const commit = (to: RegistryState) =>
    to.commit({ base: to.data.version, members: [], left: [], moves: [], owners: [''] })
  const snapshot = { run: 'run', version: 5, members: [member()], owners: ['a'], faults: [] }

  test('has a bounded log, which answers only for its own run and past versions', () => {
    const registry = state()
    for (let n = 0; n <= LOG_LENGTH; n++) commit(registry)
    const lengths = [0, 1, LOG_LENGTH + 1, LOG_LENGTH + 2].map(
      (version) => registry.changesAfter('run', version)?.length,
    )
    expect(lengths).toEqual([undefined, LOG_LENGTH, 0, undefined])
    expect(registry.changesAfter('other', 1)).toBeUndefined()
  })

  test('is restored only while it recovers, by a newer view of its run, before any commit', () => {
    const [working, changed, fresh] = [state(), state(true), state(true)]
    commit(changed)
    for (const registry of [working, changed]) registry.restore(snapshot)
    fresh.restore({ ...snapshot, run: 'other' })
    expect([working, changed, fresh].map(({ data }) => data.version)).toEqual([0, 1, 0])
    fresh.restore(snapshot)
    fresh.restore({ ...snapshot, members: [] })
    expect([fresh.read(), commit(fresh)]).toEqual([snapshot, 'recovering'])
    fresh.endRecovery(1, 'run')
    fresh.endRecovery(0, 'other')
    expect(fresh.head().recovering).toBe(true)
    fresh.endRecovery(0, 'run')
    fresh.openSession('s', 'a')
    expect([fresh.claim('s', 4, [0]), commit(fresh)]).toEqual(['stale', 'done'])
  })

  test('gives a reasserted slot to the higher epoch, and grants above all of them', () => {
    const registry = state(true)
    const reassert = (session: string, epoch: number) =>
      registry.reassert({ session, worker: session }, [{ slot: 0, epoch }])
    expect([reassert('a', 7), reassert('b', 9), reassert('c', 8)]).toEqual([[0], [0], []])
    expect([registry.claim('b', 0, [0]), registry.beatSession('d')]).toEqual([
      ...['recovering', 'recovering'],
    ])
    registry.endRecovery(0, 'run')
    expect(reassert('a', 99)).toBe('closed')
    registry.release('a', 0, [0])
    expect([...registry.rights()]).toEqual([[0, 'b']])
    expect(registry.claim('b', 0, [0])).toEqual({ granted: [{ slot: 0, epoch: 10 }] })
    registry.addKeys(new Map([0, 1].map((slot) => [slot, ['k']])))
    expect(registry.checkCheckpoint('a', { slot: 0, epoch: 10 }, 'k')).toBe('moved')
    expect(registry.checkCheckpoint('b', { slot: 0, epoch: 9 }, 'k')).toBe('moved')
  })

  test('changes the timestamp of its keys exactly when they change', () => {
    const registry = state()
    const keys = new Map([[0, ['k']]])
    const changes = (['addKeys', 'addKeys', 'removeKeys', 'removeKeys'] as const).map((verb) => {
      const before = registry.head().keysStamp
      registry[verb](keys)
      return registry.head().keysStamp !== before
    })
    expect([changes, registry.keysIn([0]).size]).toEqual([[true, false, true, false], 0])
  })

  test('ignores a resignation from an old term, and ends the leadership on one from the current term', () => {
    const registry = state()
    registry.campaign('a', registry.head().leadership)
    const seen = registry.head().leadership
    registry.resign(0)
    expect([registry.lead(1), registry.campaign('b', seen)]).toEqual([true, undefined])
    registry.resign(1)
    expect(registry.lead(1)).toBe(false)
  })
})
