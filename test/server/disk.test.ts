import { statfs } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { logConversion, logDisk } from '../../src/server/disk-log.ts'
import { storeStatus } from '../../src/server/health/health.ts'
import { DiskSpace } from '../../src/server/health/space.ts'
import type { DamageHealth, DiskHealth } from '../../src/store/disk-health.ts'
import type { Trouble } from '../../src/store/engine.ts'
import type { Store } from '../../src/store/store.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { directory } from './directory.ts'
import { containing, logbook } from './logbook.ts'

const FULL = { kind: 'full', why: 'no space' } as Trouble
const FAILED = { kind: 'failed', why: 'EIO' } as Trouble

function damageOf(count: number, lost?: string) {
  const listeners: (() => void)[] = []
  const damage = {
    ...{ count, lost, paths: () => [] },
    list: (limit: number) =>
      Array.from({ length: Math.min(limit, damage.count) }, (_, n) => `${n}`),
    watch: (listener: () => void) => void listeners.push(listener),
    become(next: Partial<DamageHealth>) {
      Object.assign(damage, next)
      for (const listener of listeners) listener()
    },
  }
  return damage
}

/** A store whose disk is as the test says. */
function storeWith(given: Partial<DiskHealth> = {}) {
  const listeners: ((trouble: Trouble | undefined) => void)[] = []
  const damage = damageOf(0)
  const disk = { damage, watch: listeners.push.bind(listeners), ...given }
  const become = (trouble?: Trouble): void => {
    disk.trouble = trouble
    for (const listener of listeners) listener(trouble)
  }
  return { store: { disk } as unknown as Store, damage, become }
}

test.each([
  [{}, 'the disk'],
  [{ medium: 'postgres' }, 'PostgreSQL'],
] as const)('the log reports when %j stops and resumes accepting writes', (disk, name) => {
  const [{ logger, lines }, { store, become }] = [logbook(), storeWith(disk)]
  logDisk(logger, store)
  for (const trouble of [FULL, FAILED, undefined]) become(trouble)
  expect(lines).toEqual([
    ['error', containing(`${name} is full`), { why: 'no space' }],
    ['error', containing(`${name} is not writable`), { why: 'EIO' }],
    ['info', `${name} is writable again`, {}],
  ])
})

test('the log reports data loss once, and damage whenever it grows, listing five records', () => {
  const [{ logger, lines }, { store, damage }] = [logbook(), storeWith()]
  logDisk(logger, store)
  for (const next of [{ lost: 'rewound' }, { count: 6 }, { count: 6 }, { count: 0 }, { count: 1 }])
    damage.become(next)
  const damaged = containing('damaged')
  expect(lines).toEqual([
    ['error', containing('lost acknowledged writes'), { part: 'store', why: 'rewound' }],
    ['error', damaged, { part: 'store', count: 6, records: ['0', '1', '2', '3', '4'] }],
    ['error', damaged, { part: 'store', count: 1, records: ['0'] }],
  ])
})

test('the log reports a conversion at its start, every 100,000 records, and at its end', () => {
  const { logger, lines } = logbook()
  const converted = logConversion(logger, 'store')
  for (const records of [0, 99_999, 100_000, 199_999]) converted(records, false)
  converted(199_999, true)
  expect(lines).toEqual([
    ['info', containing('is being converted'), { part: 'store', records: 0 }],
    ['info', containing('is being converted'), { part: 'store', records: 100_000 }],
    ['info', containing('was converted'), { part: 'store', records: 199_999 }],
  ])
})

test('the status adds up the damage of all databases, and lists twenty records', () => {
  const { store } = storeWith({ damage: damageOf(2, 'rewound'), trouble: FAILED })
  const events = Array.from({ length: 18 }, (_, n) => `events: ${n}`)
  const others = [['events', damageOf(30, 'emptied')] as const, ['hints', damageOf(1)] as const]
  expect(storeStatus(store, others)).toEqual({
    ...{ disk: 'failed', diskError: 'EIO', lostWrites: 'rewound; events: emptied' },
    ...{ damagedCount: 33, damaged: ['0', '1', ...events] },
  })
  expect(storeStatus(storeWith().store, [])).toEqual({ disk: 'ok', damagedCount: 0, damaged: [] })
})

test('the report to peers keeps the time since which writes are refused, even if the reason changes', () => {
  const [env, changed] = [new VirtualEnv(), vi.fn()]
  const nowMs = () => Number(env.now() / 1_000_000n)
  const { store, become, damage } = storeWith({ medium: 'postgres', trouble: FULL })
  const [disk, refusingSinceMs] = [new DiskSpace(env, store, undefined, changed), nowMs()]
  const told = { medium: 'postgres', refusingSinceMs }
  env.advance(1000)
  expect(disk.report).toEqual({ ...told, state: 'full' })
  become(FAILED)
  damage.become({ count: 3 })
  expect(disk.report).toEqual({ ...told, state: 'failed', damaged: 3 })
  become()
  expect(disk.report).toBeUndefined()
  become(FULL)
  expect([disk.report?.refusingSinceMs, changed.mock.calls.length]).toEqual([nowMs(), 3])
})

test('the space of a data directory is that of its file system, and unknown if the file system does not report it', async () => {
  const [env, dir] = [new VirtualEnv(), await directory()]
  const [there, missing, none] = [dir, `${dir}/missing`, undefined].map(
    (path) => new DiskSpace(env, storeWith().store, path, vi.fn()),
  )
  for (const disk of [there, missing, none]) await disk!.start()
  const { blocks, bfree, bavail, bsize } = await statfs(dir)
  const { usedBytes, freeBytes } = there!.space!
  // Others write to the same file system meanwhile.
  expect(usedBytes / (blocks * bsize)).toBeCloseTo(1 - bfree / blocks, 1)
  expect(freeBytes / (blocks * bsize)).toBeCloseTo(bavail / blocks, 1)
  expect([missing!.space, missing!.report, env.timers]).toEqual([undefined, { state: 'ok' }, 2])
  there!.stop()
  expect(env.timers).toBe(1)
})
