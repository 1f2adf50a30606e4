import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { type Entry, timestampOf, tombstone } from '../../src/core/entry.ts'
import { collectionOf, depthOf, matches } from '../../src/core/path.ts'
import { pathHash } from '../../src/store/digest.ts'
import { allOf } from '../../src/store/engine.ts'
import { type StoredVersion, visible } from '../../src/store/stored-version.ts'
import type { VersionStep, StoreEngine, Walk } from '../../src/store/store-engine.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import type { EnginePlace } from './suite/engine.ts'

const sha256 = (text: string) => createHash('sha256').update(text).digest('hex')

interface StoreEnginePlace extends EnginePlace {
  open(): Promise<StoreEngine>
}

/** Everything that an engine is to return, by going through all that is stored. */
function expected(model: ReadonlyMap<string, StoredVersion>, walk: Walk): StoredVersion[] {
  const all = [...model.values()]
  const sorted = <Key extends string | number | bigint>(
    of: StoredVersion[],
    key: (stored: StoredVersion) => Key,
  ) => of.sort((a, b) => (key(a) < key(b) ? -1 : 1))
  switch (walk.by) {
    case 'path': {
      const place = (path: string) => `${String(depthOf(path)).padStart(2, '0')}${path}`
      const after = walk.after === undefined ? '' : place(walk.after)
      const found = all.filter(({ entry: { path } }) => matches(walk.pattern, path))
      return sorted(found, ({ entry }) => place(entry.path)).filter(
        ({ entry }) => place(entry.path) > after,
      )
    }
    case 'change':
      return sorted(
        all.filter(({ seq }) => seq > walk.after),
        ({ seq }) => seq,
      )
    case 'deletion': {
      const deleted = all.filter(
        (stored) => stored.entry.data === null && !('visibleEntry' in stored),
      )
      return sorted(
        deleted.filter(({ seq }) => seq > walk.after),
        ({ seq }) => seq,
      )
    }
    case 'creation':
    case 'creations': {
      const { from = 0n, to = 1n << 62n, reverse } = walk
      const globs = walk.by === 'creation' ? [walk.glob] : walk.globs
      const seen = all.filter((stored) => {
        const entry = visible(stored)
        const isListed = globs.some((glob) => matches(glob, stored.entry.path))
        return entry && isListed && entry.created >= from && entry.created <= to
      })
      const found = sorted(seen, (stored) => visible(stored)!.created)
      return reverse ? found.reverse() : found
    }
    case 'hash': {
      const hash = ({ entry }: StoredVersion) => pathHash(entry.path, walk.hash)
      return sorted(
        all.filter((stored) => hash(stored) >= walk.from && hash(stored) < walk.to),
        hash,
      )
    }
    case 'due':
      return sorted(
        all.filter((stored) => stored.visibleEntry !== undefined),
        ({ entry }) => timestampOf(entry),
      )
  }
}

async function walked(engine: StoreEngine, walk: Walk): Promise<StoredVersion[]> {
  const found: StoredVersion[] = []
  for await (const chunk of engine.walk(walk)) found.push(...chunk)
  // An engine may return others among what a pattern matches.
  return walk.by === 'path' ? found.filter(({ entry }) => matches(walk.pattern, entry.path)) : found
}

const PATHS = [
  'top',
  'a/1',
  'a/2',
  'a/b/1',
  'a/b/2',
  'a-b/1',
  'ä/ö',
  'a/~x',
  'a/日',
  'deep/a/b/c/d',
]

const PATTERNS = ['**', '*', 'a/*', 'a/**', 'a/*/*', '*/1', 'ä/*', 'none/*']

const WALKS: readonly Walk[] = [
  ...PATTERNS.flatMap((pattern): Walk[] => [
    { by: 'path', pattern },
    { by: 'path', pattern, after: 'a/1' },
    { by: 'path', pattern, after: 'a/b/1' },
  ]),
  { by: 'change', after: 0 },
  { by: 'change', after: 20 },
  { by: 'deletion', after: 0 },
  { by: 'deletion', after: 30 },
  { by: 'due' },
  ...['*', 'a/*', 'a/b/*', 'none/*'].flatMap((glob): Walk[] => [
    { by: 'creation', glob },
    { by: 'creation', glob, reverse: true },
    { by: 'creation', glob, from: 1010n, to: 1080n },
  ]),
  ...[{}, { reverse: true }, { from: 1010n, to: 1080n }].map((range): Walk => {
    return { by: 'creations', globs: ['a/*', 'a-b/*', 'none/*', 'ä/*'], ...range }
  }),
  { by: 'hash', hash: sha256, from: '0', to: 'g' },
  { by: 'hash', hash: sha256, from: '4', to: 'a3' },
]

/** Any order in which a store reads, compared with a simple map after each of many random writes. */
export function walkSuite(place: () => Promise<StoreEnginePlace>): void {
  test.for([1, 2, 3])('every walk shows what was written (seed %i)', async (seed) => {
    const chance = new VirtualEnv(seed)
    const pick = <T>(of: readonly T[]): T => of[Math.floor(chance.random() * of.length)]!
    const where = await place()
    let engine = await where.open()
    const model = new Map<string, StoredVersion>()
    let seq = 0
    const entryAt = (path: string): Entry => {
      const timestamp = BigInt(1000 + seq * 2)
      const before = model.get(path)?.entry
      if (chance.random() < 0.25) return tombstone(path, timestamp, 'n')
      const created = before?.data ? before.created : timestamp
      const updated = created === timestamp ? 0n : timestamp
      return { path, created, updated, origin: pick(['n', 'm', '']), data: `{"n":${seq}}` }
    }
    const stepAt = (path: string): VersionStep => {
      const old = model.get(path)
      if (old !== undefined && chance.random() < 0.1) return { path, old }
      const stored: StoredVersion = { entry: entryAt(path), seq: ++seq, from: pick(['', 'peer']) }
      const dice = chance.random()
      if (dice < 0.15) return { path, old, held: { ...stored, visibleEntry: visible(old) ?? null } }
      if (dice < 0.3) return { path, old, held: { ...stored, replaced: { known: 7n } } }
      return { path, old, held: stored }
    }
    for (let write = 0; write < 40; write++) {
      const paths = new Set(
        Array.from({ length: 1 + Math.floor(chance.random() * 4) }, () => pick(PATHS)),
      )
      const steps = [...paths].map(stepAt)
      await engine.write([...steps, { key: 'clock', value: new Uint8Array([write]) }])
      for (const { path, held } of steps) {
        if (held === undefined) model.delete(path)
        else model.set(path, held)
      }
      if (write % 10 === 9) {
        await engine.close()
        engine = await where.open()
      }
      for (const path of PATHS) expect(engine.held(path)).toEqual(model.get(path))
      if (write % 3 > 0) continue
      for (const walk of WALKS) {
        const all = expected(model, walk)
        expect(await walked(engine, walk), JSON.stringify({ ...walk }, String)).toEqual(all)
      }
      for (const pattern of engine.paths ? [...PATTERNS, 'top*', 'a/1*'] : []) {
        const shown = expected(model, { by: 'path', pattern }).filter((stored) => visible(stored))
        const paths = (await allOf(engine.paths!(pattern))).filter((path) => matches(pattern, path))
        expect(paths, pattern).toEqual(shown.map(({ entry }) => entry.path))
      }
      for (const glob of ['*/*', 'a*/*', 'a/*/*']) {
        const paths = [...model.keys()].filter((path) => matches(glob, path))
        const folders = [...new Set(paths.map(collectionOf))].sort()
        expect(engine.collections!(glob, folders.length)?.sort()).toEqual(folders)
        if (paths.length > 0) expect(engine.collections!(glob, folders.length - 1)).toBeUndefined()
      }
      const few: Walk = { by: 'change', after: 3, limit: 2 }
      expect(await walked(engine, few)).toEqual(expected(model, few).slice(0, 2))
    }
    await engine.close()
    await where.remove()
  })

  test('a walk that may stop early begins with a small chunk, and still has all records', async () => {
    const where = await place()
    const engine = await where.open()
    const paths = Array.from({ length: 300 }, (_, at) => `many/${at}`)
    const steps = paths.map((path, at) => {
      const entry = { path, created: BigInt(at + 1), updated: 0n, origin: 'n', data: '1' }
      return { path, held: { entry, seq: at + 1, from: '' }, old: undefined }
    })
    await engine.write(steps)
    const chunks: (readonly StoredVersion[])[] = []
    for await (const chunk of engine.walk({ by: 'creation', glob: 'many/*', expected: 21 }))
      chunks.push(chunk)
    expect(chunks.map(({ length }) => length)).toEqual([32, 96, 172])
    expect(chunks.flat().map(({ entry }) => entry.path)).toEqual(paths)
    await engine.close()
    await where.remove()
  })

  test('a walk goes on in the moment in which it began', async () => {
    const where = await place()
    const engine = await where.open()
    const stored = (path: string, seq: number, data: string): StoredVersion => {
      return { entry: { path, created: 5n, updated: 0n, origin: 'n', data }, seq, from: '' }
    }
    const paths = Array.from({ length: 2500 }, (_, at) => `many/${at}`)
    const first = paths.map((path, at) => ({
      path,
      held: stored(path, at + 1, '1'),
      old: undefined,
    }))
    await engine.write(first)
    const walks: Walk[] = [
      { by: 'path', pattern: '**' },
      { by: 'path', pattern: 'many/*' },
      { by: 'change', after: 0 },
      { by: 'creation', glob: 'many/*' },
      { by: 'creations', globs: ['many/*', 'none/*'] },
      { by: 'creations', globs: ['many/*'], reverse: true },
      { by: 'hash', hash: sha256, from: '0', to: 'g' },
    ]
    const iterators = walks.map((walk) => engine.walk(walk)[Symbol.asyncIterator]())
    const begun = await Promise.all(iterators.map((iterator) => iterator.next()))
    await engine.write(
      first.map(({ path, held: old }, at) =>
        at % 3 === 0 ? { path, old } : { path, old, held: stored(path, 3000 + at, '2') },
      ),
    )
    for (const [at, iterator] of iterators.entries()) {
      const found = [...(begun[at]!.value as readonly StoredVersion[])]
      for (let next = await iterator.next(); !next.done; next = await iterator.next()) {
        found.push(...next.value)
      }
      expect(found.map(({ entry }) => entry.data)).toEqual(paths.map(() => '1'))
    }
    await engine.close()
    await where.remove()
  })
}
