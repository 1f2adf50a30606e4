import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Redis } from 'ioredis'
import { expect, onTestFinished } from 'vitest'
import type { Entry } from '../../../src/core/entry.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { openEngine } from '../../../src/store/sqlite.ts'
import type { Position, Store } from '../../../src/store/store.ts'
import { runningNode } from '../../server/running.ts'
import { RedisServer } from '../../support/redis-server.ts'
import { scratchDir } from '../command.ts'
import { run } from '../in-process.ts'

/** Where each frozen store lies in its dump. */
export const DATABASE = 3
export const BASE = 'acme:{north}:'
export const NAME_FLAGS = ['--name', 'north', '--prefix', 'acme']

interface PeerKey {
  readonly peer: string
  readonly key: string
}

/** What the release read back from its store. Timestamps are decimal text. */
interface Expected {
  readonly madeAt: string
  readonly has: readonly ('counter' | 'idempotency')[]
  /** The timestamp of a device's write of `sales/2`, which the node has deleted since. */
  readonly delivery: string
  /** The end of the feed, as a peer would know it. */
  readonly position: Position
  readonly store: {
    readonly checkpoints: readonly PeerKey[]
    readonly acknowledged: readonly PeerKey[]
  }
}

/** Starts a Redis with the dump of a release. */
export async function frozenRedis(commit: string, ...flags: string[]) {
  const dir = scratchDir()
  const archive = `../../released/${commit === '2a2224f' ? '' : `${commit}/`}redis.tar.gz`
  execFileSync('tar', ['xzf', fileURLToPath(new URL(archive, import.meta.url)), '-C', dir])
  const dump = ['--dir', dir, '--dbfilename', 'redis.rdb', '--appendonly', 'no']
  const redis = await RedisServer.start(...dump, ...flags)
  onTestFinished(() => redis.stop())
  const admin = new Redis(redis.port, '127.0.0.1', { db: DATABASE })
  onTestFinished(() => admin.disconnect())
  await admin.ping()
  const expected = JSON.parse(readFileSync(join(dir, 'expected.json'), 'utf8')) as Expected
  const url = `${redis.url}/${DATABASE}`
  return { url, port: redis.port, admin, expected, data: join(scratchDir(), 'moved') }
}

/** Moves the store of a release, and checks that the result is the same node. */
export async function expectMovedWhole(commit: string): Promise<void> {
  const { url, admin, expected, data } = await frozenRedis(commit)
  const moved = await run(['restore', url, '--data', data, ...NAME_FLAGS])
  expect(moved).toMatchObject({ code: 0, stderr: '' })
  expect(JSON.parse(moved.stdout)).toMatchObject({ event: 'restored', node: 'office', data })
  expect(await admin.info('persistence')).toContain('rdb_changes_since_last_save:0\r')
  expect(await run(['check', data])).toMatchObject({ code: 0 })

  // Tombstones and idempotency keys expire, so the node runs at the time of the dump.
  const behind = machineEnv.now() - BigInt(expected.madeAt)
  const env = { ...machineEnv, now: () => machineEnv.now() - behind }
  const opened = await LocalStore.open(await openEngine(data), env)
  onTestFinished(() => opened.close())
  expect(await readContents(opened, expected)).toEqual(expected.store)
  await opened.close()

  const { store, state } = await runningNode({ memory: false, data }, env)
  expect(store.knows(expected.position)).toBe(true)
  const stamp = BigInt(expected.delivery)
  const repeat = { path: 'sales/2', stamp, decide: () => '{"total":4}' }
  expect(await store.deliver('c'.repeat(32), [repeat])).toMatchObject([{ outcome: 'known' }])
  expect(await state.get('sales/2')).toBe(null)
  expect((await state.list('sales/*', { limit: 5 })).map(({ path }) => path)).toEqual(['sales/1'])
  if (expected.has.includes('counter')) {
    const left = async () => ((await state.get('stock/lamp'))!.data as { left: number }).left
    const before = await left()
    const sale = { op: 'patch', form: 'add', path: 'stock/lamp', data: '{"left":-1}' } as const
    if (expected.has.includes('idempotency'))
      await state.text.perform({ ...sale, idempotencyKey: 'sale-7' })
    await state.text.perform(sale)
    expect(await left()).toBe(before - 1)
  }
  expect(await store.resolveWithheld(['old/2'], 'release')).toBe(1)
  expect((await state.get('old/2'))?.data).toEqual({ stale: true })
}

/** Reads a store into the form of `expected.json`. */
async function readContents(store: Store, expected: Expected) {
  const visible = [...(await store.list('*')).entries, ...(await store.list('*/*')).entries]
  const feed = []
  for (let seq = 0; seq < store.seq;) {
    const page = await store.changesAfter(seq, 1000)
    feed.push(...page.changes)
    seq = page.upTo
  }
  const notes = await store.notes('')
  return {
    nodeId: store.nodeId,
    epoch: store.epoch,
    seq: store.seq,
    feed: feed.map(({ seq, from, entry }) => ({ seq, from, ...summarize(entry) })),
    visible: visible.map(summarize).sort(byPath),
    withheld: (await store.withheld(10)).map(({ peer, entry }) => ({ peer, ...summarize(entry) })),
    deferred: (await store.aside(10)).map(summarize).sort(byPath),
    overruled: (await store.overruled(10)).map(summarize),
    horizons: store.horizons().map(({ key, stamp, seq }) => ({ key, stamp: `${stamp}`, seq })),
    checkpoints: expected.store.checkpoints.map(({ peer, key }) => ({
      peer,
      key,
      position: store.checkpoint(peer, key),
    })),
    acknowledged: expected.store.acknowledged.map(({ peer, key }) => ({
      peer,
      key,
      seq: store.acknowledged(peer, key)?.seq,
    })),
    notes: Object.fromEntries(
      notes.map(({ name, value }) => [name, Buffer.from(value).toString('base64')]),
    ),
  }
}

function byPath(a: { path: string }, b: { path: string }): number {
  return a.path < b.path ? -1 : 1
}

function summarize({ path, created, updated, origin, data }: Entry) {
  const brief = data !== null && data.length > 1000 ? data.length : data
  return { path, created: `${created}`, updated: `${updated}`, origin, data: brief }
}
