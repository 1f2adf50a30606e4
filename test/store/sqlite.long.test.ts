import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { StoredVersion } from '../../src/store/stored-version.ts'
import { openDatabase } from '../../src/store/sqlite/driver.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { engineSuite } from './suite/engine.ts'
import { storeSuite } from './suite/store.ts'
import { directory } from '../server/directory.ts'
import { diskPlace } from './places.ts'
import { walkSuite } from './walks.ts'

const place = async () => {
  const at = await mkdtemp(join(tmpdir(), 'skerry-engine-'))
  return {
    open: () => openEngine(at),
    remove: () => rm(at, { recursive: true, force: true }),
  }
}

describe('SQLite as an engine', () => {
  engineSuite({ test, place })
  walkSuite(place)
})

describe('the store on SQLite', () => storeSuite({ test, place: () => diskPlace() }))

test('the list of changes stays in proportion to the data, and in order, however much is overwritten', async () => {
  const dir = await directory()
  const engine = await openEngine(dir)
  const last = new Map<string, StoredVersion>()
  let seq = 0
  const change = (at: number) => {
    const path = `things/${at}`
    const old = last.get(path)
    seq++
    const entry = { path, created: 1n, updated: BigInt(seq), origin: 'a', data: `${seq}` }
    const held = { entry, seq, from: '' }
    last.set(path, held)
    return { path, held, old }
  }
  const expectOrder = async (after: number) => {
    const found: number[] = []
    for await (const chunk of engine.walk({ by: 'change', after })) {
      for (const each of chunk) found.push(each.seq)
    }
    const expected = [...last.values()]
      .map((stored) => stored.seq)
      .filter((each) => each > after)
      .sort((a, b) => a - b)
    expect(found).toEqual(expected)
  }
  const listed: number[] = []
  for (let round = 0; round < 400; round++) {
    const size = round % 10 === 0 ? 200 : 1 + (round % 40)
    await engine.write(Array.from({ length: size }, (_, at) => change((round * 37 + at * 7) % 500)))
    if (round % 57 === 0)
      for (const after of [0, 1, seq >> 1, seq - 50, seq]) await expectOrder(after)
    const database = openDatabase(join(dir, 'data.sqlite'), true)
    const { ids } = database.prepare('SELECT count(*) AS ids FROM changes').get() as unknown as {
      ids: number
    }
    database.close()
    listed.push(ids)
  }
  await expectOrder(0)
  await engine.close()
  expect(seq).toBeGreaterThan(3 * Math.max(...listed))
  expect(Math.max(...listed)).toBeLessThan(2 * 500 + 4096)
})

test('purged tombstones leave only a bounded remainder in the list of changes', async () => {
  const dir = await directory()
  const engine = await openEngine(dir)
  for (let first = 1; first < 6000; first += 300) {
    const tombstones = Array.from({ length: 300 }, (_, at): StoredVersion => {
      const entry = {
        path: `gone/${first + at}`,
        created: 1n,
        updated: 2n,
        origin: 'a',
        data: null,
      }
      return { entry, seq: first + at, from: '' }
    })
    await engine.write(
      tombstones.map((stored) => ({ path: stored.entry.path, held: stored, old: undefined })),
    )
    await engine.write(tombstones.map((old) => ({ path: old.entry.path, old })))
  }
  await engine.close()
  const database = openDatabase(join(dir, 'data.sqlite'), true)
  const left: unknown = database.prepare('SELECT count(*) < 1000 AS few FROM changes').get()
  database.close()
  expect(left).toEqual({ few: 1 })
})
