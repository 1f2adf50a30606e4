import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Answers } from '../../../src/client/offline/replica/answers.ts'
import { type Change, MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Eviction } from '../../../src/client/offline/replica/eviction.ts'
import { KeptTrees } from '../../../src/client/offline/replica/kept-trees.ts'
import { Loaded } from '../../../src/client/offline/replica/loaded.ts'
import { Overlay } from '../../../src/client/offline/replica/overlay.ts'
import { Selector } from '../../../src/client/offline/replica/selector.ts'
import { Storage } from '../../../src/client/offline/storage/storage.ts'
import { TableStore } from '../../../src/client/offline/replica/table-store.ts'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import { deletion, entryOf } from '../../../src/client/offline/replica/version.ts'
import { system } from '../../../src/client/system.ts'
import type { ShownWrite } from '../../../src/client/offline/parts.ts'

function put(table: EntryTable, path: string, created = 5, data = '{"n":0.1,"gone":1}'): void {
  table.set(path, { path, created: BigInt(created), updated: 0n, data, node: 'n', atMs: created })
}
const cover = (table: EntryTable, glob: string) => table.cover(new Selector(glob, table))
const hasAll = (table: EntryTable, glob: string) => table.hasAll(new Selector(glob, table))
const pathsIn = (table: EntryTable) =>
  table
    .matching('**')
    .map(({ path }) => path)
    .sort()

test('a partial table reports each use of a path or glob that it has not loaded', () => {
  const reported: string[] = []
  const table = new EntryTable(system.nowMs, (pattern) => reported.push(pattern))
  for (const path of ['a/read', 'a/forgotten']) put(table, path)
  table.loaded = new Loaded()
  table.loaded.globs.push('b/*')
  table.set('a/forgotten', undefined)
  for (const path of ['a/read', 'a/forgotten', 'a/1', 'b/1']) table.get(path)
  for (const path of ['a/2', 'b/2']) put(table, path)
  for (const glob of ['a/*', 'b/*', '*/*']) table.matching(glob)
  expect(reported).toEqual(['a/1', 'a/2', 'a/*', '*/*'])
})

const refused = { code: 'SKERRY_FORBIDDEN', status: 403, message: 'no' }
const held = { updated: 0n, data: { n: 0.1 } }

test.each<[string, boolean, Partial<ShownWrite>, object | null]>([
  ['not over a version with the same stamp', true, { stamp: 5n }, held],
  ['as an update', true, {}, { created: 5n, updated: 6n, data: 1, pending: true }],
  ['as a new entry', false, {}, { created: 6n, updated: 0n, index: '1' }],
  ['not as a patch of nothing', false, { kind: 'patch' }, null],
  ['with its refusal if it is new', false, { refused }, { refused }],
  ['not over an entry if it is refused', true, { refused }, held],
  ['not as a refused delete', true, { kind: 'delete', refused }, held],
  ['as a delete by glob', true, { kind: 'delete', path: 'a/*' }, null],
  [
    'as a decimal sum',
    true,
    { kind: 'add', data: { n: 0.2, s: { m: 1 } } },
    { data: { n: 0.3, s: { m: 1 } } },
  ],
  ['as a replaced number', true, { kind: 'patch', data: { n: 2 } }, { data: { n: 2 } }],
  ['without a removed member', true, { kind: 'patch', data: { gone: null } }, { members: ['n'] }],
  [
    'as a patch of a newer version',
    true,
    { kind: 'patch', stamp: 4n, data: { n: 2 } },
    { data: { n: 2 }, pending: true },
  ],
  ['not at another path', true, { path: 'a/2' }, held],
])('a pending write is shown %s', (_, isHeld, write, shown) => {
  const table = new EntryTable(system.nowMs)
  if (isHeld) put(table, 'a/1')
  const overlay = new Overlay(table)
  overlay.change({ all: [{ kind: 'set', path: 'a/1', stamp: 6n, data: 1, ...write }] })
  const entry = overlay.get('a/1')?.data ? entryOf(overlay.get('a/1')!) : null
  expect([entry && { ...entry, members: Object.keys(entry.data as object) }]).toMatchObject([shown])
})

test('waiting additions show once, whether or not a newer version has them', () => {
  const table = new EntryTable(system.nowMs)
  const overlay = new Overlay(table)
  const wait = (...timestamps: bigint[]) =>
    overlay.change({
      all: timestamps.map((stamp) => ({ kind: 'add', path: 'a/1', stamp, data: { n: -1 } })),
    })
  put(table, 'a/1', 5, '{"n":10}')
  wait(6n, 7n, 8n)
  table.set('a/1', { ...table.get('a/1')!, updated: 20n, data: '{"n":109}' })
  expect(overlay.get('a/1')).toMatchObject({ data: '{"n":7}', pending: true })
  wait(7n, 8n, 21n)
  expect(overlay.get('a/1')?.data).toBe('{"n":6}')
  wait(21n)
  expect(overlay.get('a/1')?.data).toBe('{"n":108}')
})

describe('a backlog of additions', () => {
  function createBacklog(length: number) {
    const table = new EntryTable(system.nowMs)
    const overlay = new Overlay(table)
    const work = { applied: 0 }
    const data = Object.defineProperty({}, 'n', {
      enumerable: true,
      get: () => (work.applied++, -1),
    })
    const writes = Array.from({ length }, (_, at): ShownWrite => ({
      kind: 'add',
      path: 'a/1',
      stamp: BigInt(6 + at),
      data,
    }))
    put(table, 'a/1', 5, '{"n":0}')
    overlay.change({ all: writes })
    /** Passes on the node's version, which a watch reads, and then its answer to one write. */
    const answer = (at: number, n: number, created = 5n) => {
      const updated = writes[at]!.stamp
      table.set('a/1', { ...table.get('a/1')!, created, updated, data: `{"n":${n}}` })
      overlay.get('a/1')
      overlay.change({ settled: [writes[at]!] })
      return overlay.get('a/1')!
    }
    return { answer, work }
  }

  test.each([20, 200])('of %i is not applied again after each answer', (length) => {
    const { answer, work } = createBacklog(length)
    for (let at = 0; at < length; at++) expect(answer(at, -1 - at).data).toBe(`{"n":${-length}}`)
    expect(work.applied).toBeLessThanOrEqual(2 * length)
  })

  test('is shown on top of what else has changed at the node', () => {
    const { answer } = createBacklog(10)
    expect(answer(0, -1).data).toBe('{"n":-10}')
    expect(answer(1, 98).data).toBe('{"n":90}')
    expect(answer(2, 97, 4n)).toMatchObject({ data: '{"n":90}', created: 4n })
  })

  test('loses an addition that the node has not counted', () => {
    const { answer } = createBacklog(10)
    expect(answer(0, 0).data).toBe('{"n":-9}')
  })
})

test('a list that a limit has truncated is complete only up to its last entry', () => {
  const table = new EntryTable(system.nowMs)
  const [overlay, selector] = [new Overlay(table), new Selector('a/*\n{"limit":2}', table)]
  const find = () => new Answers(table, overlay).find(selector)
  for (const n of [1, 2, 3]) put(table, `a/${n}`, n)
  table.cover(selector, table.get('a/2'))
  expect([find().complete, hasAll(table, 'a/*')]).toEqual([true, false])
  overlay.change({ all: [{ kind: 'delete', path: 'a/3', stamp: 9n }] })
  expect(find()).toMatchObject({ complete: false, versions: [{ path: 'a/2' }] })
  cover(table, 'a/*')
  expect(find()).toMatchObject({ complete: true, versions: [{}, { path: 'a/1' }] })
})

test('eviction keeps active, recent and unsent entries, and marks lists incomplete', () => {
  const table = new EntryTable(system.nowMs)
  const eviction = new Eviction(table, 1000)
  for (const name of ['kept', 'lately', 'listed', 'unsent']) {
    put(table, `${name}/1`, 1)
    cover(table, `${name}/*`)
  }
  eviction.run(new Set(['lately/*']), () => false)
  for (let n = 10; n < 20; n++) put(table, `read/${n}`, n)
  eviction.run(new Set(['kept/*']), (path) => path === 'unsent/1')
  expect(pathsIn(table).join(' ')).toBe('kept/1 lately/1 read/16 read/17 read/18 read/19 unsent/1')
  expect([hasAll(table, 'kept/*'), hasAll(table, 'listed/*')]).toEqual([true, false])
})

test('the hash tree of a synced glob follows the table from one comparison to the next', async () => {
  const table = new EntryTable(system.nowMs)
  const [trees, selector] = [new KeptTrees(system, table), new Selector('a/*', table)]
  for (const path of ['a/changed', 'a/deleted', 'a/forgotten', 'a/same']) put(table, path)
  const { tree } = await trees.of(selector)
  const before = tree.sums('')
  for (const path of ['a/changed', 'a/new', 'b/other']) put(table, path, 6)
  table.set('a/deleted', deletion('a/deleted', 7n, 'n', 0))
  table.set('a/forgotten', undefined)
  expect(tree.sums('')).toEqual(before)
  expect((await trees.of(selector)).tree.paths('').sort()).toEqual(['a/changed', 'a/new', 'a/same'])
  expect(tree.sums('')).toEqual((await new KeptTrees(system, table).of(selector)).tree.sums(''))
})

describe('tabs on one storage', () => {
  function tabs() {
    const engine = new MemoryEngine()
    const storage = new Storage(system, (begin) => begin(engine))
    // Tabs hear each other only on one channel.
    const open = async (channel: string = crypto.randomUUID()) => {
      const table = new EntryTable(system.nowMs)
      const store = new TableStore(storage, table, {
        platform: system,
        saving() {},
        changed() {},
        failed: expect.unreachable,
      })
      onTestFinished(() => store.close())
      await store.load(channel)
      return Object.assign(table, { save: () => store.save() })
    }
    return { engine, open }
  }

  test('share what they save, and never save an older version over a newer one', async () => {
    const { open } = tabs()
    const [one, other, deaf] = [await open('tabs'), await open('tabs'), await open()]
    put(one, 'a/1', 2)
    cover(one, 'a/*')
    await one.save()
    await expect.poll(() => [pathsIn(other), hasAll(other, 'a/*')]).toEqual([['a/1'], true])
    put(deaf, 'a/1', 1)
    await deaf.save()
    expect((await open()).get('a/1')?.created).toBe(2n)
  })

  test('save no list as complete of which another has evicted a part', async () => {
    const { open } = tabs()
    const one = await open()
    put(one, 'a/1')
    await one.save()
    const other = await open()
    cover(one, 'a/*')
    await one.save()
    other.set('a/1', undefined)
    await other.save()
    expect(hasAll(await open(), 'a/*')).toBe(false)
    cover(one, 'a/*')
    await one.save()
    expect(pathsIn(await open())).toEqual(['a/1'])
  })

  /** Opens two tabs that have a complete list. */
  async function twoTabs(channel?: string, entries = 2000) {
    const { engine, open } = tabs()
    const one = await open(channel)
    for (let n = 0; n < entries; n++) put(one, `a/${n}`)
    cover(one, 'a/*')
    await one.save()
    return { engine, open, one, other: await open(channel) }
  }

  test('save few blocks again when they drop entries in turn', async () => {
    const { engine, one, other } = await twoTabs()
    const commits = vi.spyOn(engine as unknown as { keep(changes: Change[]): void }, 'keep')
    for (let n = 0; n < 5; n++) {
      for (const tab of [one, other]) {
        tab.set(`a/${n}`, undefined)
        await tab.save()
      }
    }
    const keys = commits.mock.calls.flatMap(([changes]) => changes.map(([, key]) => `${key}`))
    // A save has the two blocks of the other tab's bucket, and one of its own.
    expect(keys.filter((key) => key.startsWith('\nblock')).length).toBeLessThanOrEqual(3 * 10)
  })

  test.each([
    ['one entry', 1, 1],
    ['entries in several saves', 5, 3],
    ['entries in more saves than the head lists', 20, 1],
    ['more entries than the head lists', 2, 200],
  ])('save a whole list again after another has dropped %s', async (_, saves, each) => {
    const { open, one, other } = await twoTabs()
    other.setCoverage('a/*', undefined)
    for (let save = 0; save < saves; save++) {
      for (let n = 0; n < each; n++) other.set(`a/${save * each + n}`, undefined)
      await other.save()
      put(other, 'b/1', 6 + save)
      await other.save()
    }
    put(one, 'b/2')
    await one.save()
    const next = await open()
    expect([next.matching('a/*').length, hasAll(next, 'a/*')]).toEqual([2000, true])
  })

  test('take no list for complete that another saves again while they drop a part of it', async () => {
    const { one, other } = await twoTabs(crypto.randomUUID())
    other.setCoverage('a/*', undefined)
    other.set('a/1', undefined)
    await other.save()
    other.set('a/2', undefined)
    put(one, 'b/1')
    await one.save()
    await expect.poll(() => other.get('b/1')).toBeDefined()
    expect([other.get('a/2'), hasAll(other, 'a/*')]).toEqual([undefined, false])
  })

  test.each([
    ['the second of two entries', 2],
    ['its first entry', 1],
  ])('take no list for complete that another has read while one drops %s', async (_, drops) => {
    const { open, one, other } = await twoTabs(crypto.randomUUID(), 3)
    other.setCoverage('a/*', undefined)
    if (drops > 1) other.set('a/1', undefined)
    await other.save()
    other.set('a/2', undefined)
    put(one, 'a/new')
    cover(one, 'a/*')
    await one.save()
    await expect.poll(() => other.get('a/new')).toBeDefined()
    await other.save()
    const hasGap = (table: EntryTable) => hasAll(table, 'a/*') && !table.get('a/2')
    expect([hasGap(other), hasGap(await open())]).toEqual([false, false])
  })

  test('save again what a full disk has refused', async () => {
    const { engine, open } = tabs()
    const one = await open()
    vi.spyOn(engine as unknown as { keep(): void }, 'keep').mockImplementationOnce(() => {
      throw new Error('full')
    })
    put(one, 'a/1')
    await expect(one.save()).rejects.toThrow('full')
    await one.save()
    expect(pathsIn(await open())).toEqual(['a/1'])
  })
})

test.each(['articles/*', 'shops/*/article'])(
  'an exact find in %s reads only the entries that it finds, and still gives hints',
  (glob) => {
    const table = new EntryTable(system.nowMs)
    let reads = 0
    for (let n = 0; n < 1000; n++) {
      const [path, data] = [glob.replace('*', `${n}`), `{"active":true,"barcode":"${n}"}`]
      const version = { path, created: 1n, updated: 0n, node: 'n', atMs: 0 }
      const counted = { get: () => (reads++, data) }
      table.set(path, Object.defineProperty({ ...version, data }, 'data', counted))
    }
    const answers = new Answers(table, new Overlay(table))
    const find = (where: object) => {
      const selector = new Selector(`${glob}\n${JSON.stringify({ where })}`, table)
      const { versions } = answers.find(selector)
      return [versions.length, ...answers.hints(selector, versions)]
    }
    find({ active: true, barcode: '1' })
    reads = 0
    expect(
      [{ barcode: '7' }, { active: true, barcode: '8' }, { barcode: 'new' }].map(find),
    ).toEqual([[1], [1], [0]])
    expect(find({ barcode: 7 })).toEqual([0, expect.stringContaining('numbers as text')])
    expect(reads).toBeLessThan(100)
    expect(find({ barcod: '7' })).toEqual([0, expect.stringContaining('check its spelling')])
    table.set(glob.replace('*', '7'), undefined)
    put(table, glob.replace('*', '8'), 9, '{"barcode":"new"}')
    expect(['7', '8', 'new'].map((barcode) => find({ barcode }))).toEqual([[0], [0], [1]])
  },
)
