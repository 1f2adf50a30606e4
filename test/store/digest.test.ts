import { describe, expect, test } from 'vitest'
import { type Entry, fingerprint } from '../../src/core/entry.ts'
import {
  Digest,
  DIGEST_FANOUT,
  DIGEST_LEVELS,
  hashRange,
  pathHash,
} from '../../src/store/digest.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { put, version } from './suite/scene.ts'

const { hash } = new VirtualEnv(1)

const sum = (bytes: Uint8Array) => {
  const view = new DataView(bytes.buffer)
  return [view.getUint32(0), view.getUint32(4)] as const
}

describe('a digest', () => {
  const entries = Array.from({ length: 500 }, (_, i) => version(`x/${i}`, i, `${i}`))
  const digest = new Digest(hash)
  for (const entry of entries) digest.add(entry)

  test('has at each tree node the sum of the hashes below it', () => {
    for (let level = 0; level < 2; level++) {
      for (let index = 0; index < DIGEST_FANOUT ** level; index++) {
        const children = Array.from({ length: DIGEST_FANOUT }, (_, i) => index * DIGEST_FANOUT + i)
        const counts = children.map((child) => digest.count(level + 1, child))
        expect(counts.reduce((a, b) => a + b)).toBe(digest.count(level, index))
        const lanes = children.map((child) => sum(digest.sum(level + 1, child)))
        const total = lanes.reduce(([a, b], [c, d]) => [(a + c) >>> 0, (b + d) >>> 0])
        expect(total).toEqual([...sum(digest.sum(level, index))])
      }
    }
  })

  test('counts below each node the paths whose hash lies in its range', () => {
    for (const level of [0, 1, 2, DIGEST_LEVELS]) {
      for (const index of [0, 1, DIGEST_FANOUT ** level - 1].filter((i) => i < 16 ** level)) {
        const { from, to } = hashRange(level, index)
        const within = entries.filter(({ path }) => {
          const at = pathHash(path, hash)
          return at >= from && at < to
        })
        expect(digest.count(level, index)).toBe(within.length)
      }
    }
  })

  test('has at each level the sums of a plain count, after entries came and went', () => {
    const all = Array.from({ length: 3000 }, (_, i) => version(`x/${i}`, i, i % 5 ? '1' : null))
    const changed = new Digest(hash)
    for (const entry of all) changed.add(entry)
    for (const entry of all.slice(1000)) changed.remove(entry)
    for (let level = 0; level <= DIGEST_LEVELS; level++) {
      const nodeOf = ({ path }: Entry) => parseInt(`0${pathHash(path, hash).slice(0, level)}`, 16)
      const nodes = new Map(all.map((entry) => [nodeOf(entry), [0, 0, 0]]))
      for (const entry of all.slice(0, 1000)) {
        const [node, print] = [nodes.get(nodeOf(entry))!, fingerprint(entry, hash)]
        const lanes = [parseInt(print.slice(0, 8), 16), parseInt(print.slice(8, 16), 16), 1]
        lanes.forEach((lane, at) => (node[at] = (node[at]! + lane) >>> 0))
      }
      const found = [...nodes.keys()].map((index) => {
        return [...sum(changed.sum(level, index)), changed.count(level, index)]
      })
      expect(found).toEqual([...nodes.values()])
    }
  })

  test('is empty again once all versions are removed, in whatever order', () => {
    const other = new Digest(hash)
    const empty = other.root()
    for (const entry of entries) other.remove(entry)
    for (const entry of [...entries].reverse()) other.add(entry)
    expect(other.root()).toBe(empty)
  })
})

test('paths with the same hash are never split across pages', async () => {
  const env = Object.assign(new VirtualEnv(1), {
    hash: (text: string) => (text < 'x/5' ? 'a' : 'b').repeat(64),
  })
  const store = await LocalStore.open(new MemoryEngine(), env)
  await store.write(Array.from({ length: 10 }, (_, i) => put(`x/${i}`, '1')))
  const first = await store.hashed('**', '0', 'g', 3)
  expect(first.entries.map(({ entry }) => entry.path)).toEqual(['x/0', 'x/1', 'x/2', 'x/3', 'x/4'])
  const second = await store.hashed('**', first.upTo, 'g', 3)
  expect(second.entries).toHaveLength(5)
  expect(second.upTo).toBe('g')
  await store.close()
})

test.each([
  [20, 'without the index by hash', 0],
  [300, 'by path once the index gives more of the others', 1000],
])('a pattern of %d entries among 4,000 is paged by hash %s', async (size, _how, mostByHash) => {
  const engine = new MemoryEngine()
  const store = await LocalStore.open(engine, new VirtualEnv(1))
  const paths = Array.from({ length: 4000 }, (_, i) => `sales/${i < size ? 'a' : 'b'}/${i}`)
  await store.write(paths.map((path) => put(path, '1')))
  const walk = engine.walk.bind(engine)
  let byHash = 0
  engine.walk = async function* (order) {
    for await (const chunk of walk(order)) {
      if (order.by === 'hash') byHash += chunk.length
      yield chunk
    }
  }
  const hashes = paths.slice(0, size).map((path) => pathHash(path, hash))
  const wanted = hashes.filter((one) => one >= '2' && one < 'e').sort()
  const hashesFrom = async (from: string, limit: number) => {
    const { entries, upTo } = await store.hashed('sales/a/*', from, 'e', limit)
    return { upTo, found: entries.map((one) => one.hash) }
  }
  expect(await hashesFrom('2', 1000)).toEqual({ upTo: 'e', found: wanted })
  expect(byHash).toBeLessThanOrEqual(mostByHash)
  const { found, upTo } = await hashesFrom('2', 5)
  expect([found, (await hashesFrom(upTo, 1000)).found]).toEqual([
    wanted.slice(0, 5),
    wanted.slice(5),
  ])
})
