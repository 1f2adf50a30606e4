import { expect, test } from 'vitest'
import { resolveOptions } from '../../src/assembly/options.ts'
import type { ServerConfig, Store } from '../../src/index.ts'
import { directionsOf } from '../../src/server/options/keys.ts'
import { nested, toggle, whole } from '../../src/server/options/kinds.ts'
import { syncOptions } from '../../src/server/sync-options.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { containing } from './logbook.ts'
import { openVolume } from '../support/volume.ts'
import { OPENS_READ } from '../../src/state/rules/rule.ts'

const store = { watch() {} } as unknown as Store
const leader = 'office:1'
const many = (length: number) => Array.from({ length }, (_, n) => `p${n}:1`)

test.each<[ServerConfig, string]>([
  [{ leader, keys: [{ path: 'a', local: true, clusterUrl: 'b:1' }] }, "can't be 'local'"],
  [{ pullKey: 'a' }, 'a pattern to pull needs a leader'],
  [{ leader, keys: [{ path: 'a', direction: 'push', store }] }, 'no store of its own'],
  [{ keys: ['a/*', { path: 'a/1', store }] }, 'another store'],
  [{ leader, key: 'a/*', localKey: 'a/1' }, 'another leader'],
  [{ leader, key: 'a/*', pushKey: 'a/1' }, 'another way'],
  [{ keys: [{ path: 'a', store: {} as Store }] }, 'use a store'],
  [{ keys: [{ local: true } as never] }, 'keys.path'],
  [{ leader, keyLeader: { a: 'ftp://b' } }, "keyLeader['a']"],
  [{ peers: many(1025) }, 'this list'],
  [{ port: { secret: 1 } as never }, 'this object'],
  [{ tls: [] as never }, 'use an object with cert, key'],
  [{ history: 7 as never }, 'values by path'],
  [{ advertise: 'https://a:1' }, 'host:port'],
  [{ allowedOrigins: ['https://a.example/'] }, 'an origin'],
  [{ allowedHosts: ['a/b'] }, 'host name'],
  [{ leaderHosts: ['a:1'] }, 'host name'],
  [{ allowUnsigned: ['10.0.0.0/33'] }, 'CIDR'],
  [{ maxSockets: 0 }, 'from 1 to'],
  [{ maxRequestsPerMinute: -1 }, 'at least 0'],
  [{ compress: 'often' as never }, 'auto'],
  [{ onConflict: 1 as never }, 'a function'],
  [{ store: {} as never }, 'postgresStore'],
])('the options of row %# are refused', (options, why) => {
  expect(() => resolveOptions(options)).toThrow(
    expect.objectContaining({ code: 'SKERRY_OPTION_INVALID', message: containing(why) }),
  )
})

test.each<[ServerConfig, object]>([
  [{ localKey: 'a' }, { keys: ['a'] }],
  [{ leader, keyLeader: { a: 'b:1' } }, { allKeys: [{ path: 'a', leader: 'http://b:1' }] }],
  [{ leader, pushKey: 'a', key: ['a', 'b'] }, { allKeys: [{ path: 'b' }, { direction: 'push' }] }],
  [{ leader, pushKey: 'a' }, { keys: ['a'] }],
  [{ keys: ['a', { path: 'b', store }] }, { keys: ['a'] }],
  [{ leader: ['a:1', 'b:1'], otherLeaders: ['c:1'] }, { otherLeaders: ['b:1', 'c:1'] }],
  [{ store: { openVolume, open: () => Promise.resolve(store) } }, { data: undefined }],
  [{ peers: many(1024) }, { peers: many(1024) }],
  [{ tls: { cert: 'c', key: 'k' }, tlsKey: 'own' }, { tls: { cert: 'c', key: 'own' } }],
])('the options of row %# are resolved', (options, resolved) => {
  expect(resolveOptions(options)).toMatchObject(resolved)
})

test('pulled patterns keep one old version, unless the history or the store says otherwise', () => {
  const options = { leader, pullKey: ['a/*', 'b/*'], pushKey: 'c' }
  const { history, allKeys } = resolveOptions({ ...options, history: ['b/**=3', 'b/**=0'] })
  expect(history).toEqual({ 'a/*': 1, 'b/**': 0 })
  expect(Object.fromEntries(directionsOf(allKeys))).toEqual({
    'a/*': 'pull',
    'b/*': 'pull',
    c: 'push',
  })
})

test('paths that are opened by an option keep their own filters', () => {
  const read = () => undefined
  const filters = { a: { read }, b: { read } }
  const resolved = resolveOptions({ static: true, open: 'a', openRead: 'b', filters })
  expect(resolved.filters).toEqual({ a: { open: true, read }, b: { [OPENS_READ]: true, read } })
})

test('flags are parsed to their type', () => {
  expect(['true', 'false', 'yes'].map(toggle.parse!)).toEqual([true, false, 'yes'])
  expect(['-1', '1.5'].map(whole('<n>', 0).parse!)).toEqual([-1, '1.5'])
  expect(() => nested().read('n', [])).toThrow('an object with options')
})

test('each replication option is passed on, with the patterns of each leader', () => {
  const same = {
    ...{ leader, otherLeaders: ['b:1'], peers: ['c:1'], leaderWins: ['a'], first: ['a'] },
    ...{ tombstoneTtlMs: 60_001, maxClockDriftMs: 7, compress: 'never' as const, metered: true },
  } as const
  const keys = ['a', { path: 'apart', store, clusterUrl: 'e:1' }, { path: 'own', local: true }]
  const given = { ...same, keys, keyLeader: { log: 'd:1' }, leaderHosts: ['*.example'] }
  const derived = (more: object) =>
    syncOptions(store, new VirtualEnv(), resolveOptions({ ...given, ...more }), {
      accessControl: {},
    } as never)
  expect(derived({ peerTokenFile: 'f' })).toMatchObject({
    ...{ ...same, keys: ['a', 'own', 'log'], tokenHosts: ['*.example'] },
    ...{ leaderKeys: ['a'], branches: [{ url: 'http://d:1', keys: ['log'] }] },
  })
  expect(derived({})).not.toHaveProperty('tokenHosts')
})
