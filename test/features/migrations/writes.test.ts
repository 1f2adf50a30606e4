import { describe, expect, test, vi } from 'vitest'
import { pack } from '../../../src/core/codec.ts'
import { timestampOf } from '../../../src/core/entry.ts'
import { lastWriteIn, parseMigrations } from '../../../src/core/merge/merge.ts'
import { Translator } from '../../../src/core/merge/migration/translation.ts'
import { RECORD } from '../../../src/store/records.ts'
import { code, scene, type SceneOptions } from '../../state/scene.ts'
import { migrate, PRIORITY, refuse, RETIRED, send, STATUS, STEPS, stopAt, STREET } from './scene.ts'

const DEVICE = 'a'.repeat(32)

/** A store with one stop in the old shape. */
async function depot(options: SceneOptions = {}, data: object = { address: 'Quay', done: false }) {
  const made = await scene(options)
  await made.values.set('stops/1', data)
  made.env.stepClock(10)
  return { ...made, stop: (id?: number) => stopAt({ state: made.values }, id) }
}

test.each<[string, unknown[]]>([
  ['functions are not supported', [{ ...STATUS, values: () => 1 }]],
  ["unknown option 'form'", [{ form: 'a', to: 'b' }]],
  ["needs 'from'", [{ to: 'b' }]],
  ['needs a field', [{ from: 'a..b', to: 'b' }]],
  ['needs rows', [{ ...STATUS, values: [[1]] }]],
  ['true or false', [{ ...STATUS, retired: 'no' }]],
  ['an object as its default', [{ to: 'a', default: {} }]],
  ['overlapping fields', [{ from: 'a', to: 'a.b' }]],
  ['overlaps a field', [STREET, { from: 'town', to: 'place' }]],
  ['overlaps a field', [STREET, { from: 'town', to: 'place_street' }]],
  ['overlaps a field', [STATUS, { from: 'done', to: 'closed' }]],
  ['without a cycle', [STATUS, { from: 'status', to: 'done' }]],
  ["move the 'default'", [PRIORITY, { from: 'priority', to: 'rank' }]],
  ["nothing beside 'drop'", [{ drop: 'a', to: 'b' }]],
  ['needs a field', [{ drop: '$path' }]],
  ['drop each of its names', [STATUS, { drop: 'done' }]],
  ['overlaps a field', [{ drop: 'done' }, STATUS]],
  ['retire that first', [STATUS, { from: 'status', to: 'state', retired: true }]],
])('invalid steps are refused: %s', (why, steps) => {
  expect(() => parseMigrations({ 'stops/*': steps as never }, refuse)).toThrow(why)
})

test('a schema sees the translated write, and a condition names the stored version', async () => {
  const node = await scene({
    filters: { 'stops/*': { schema: { type: 'object', required: ['status'] } } },
  })
  await node.take('stops/1', 1n, '{"done":false}')
  migrate(node)
  const ifMatch = node.state.versionOf((await node.store.read('stops/1'))!)
  await node.values.patch('stops/1', { note: 1 }, { ifMatch })
  await expect(node.values.patch('stops/1', {}, { ifMatch })).rejects.toMatchObject(
    code('PRECONDITION_FAILED'),
  )
  await node.values.set('stops/2', { done: true })
})

test('a value that an app only spells differently does not count as changed', async () => {
  const node = await scene()
  migrate(node)
  for (const address of ['"K\\u00f6ln"', '1.50', '[ {"b":1, "a":2} ]']) {
    await node.state.set('stops/1', `{"address": ${address} }`)
    const stop = () => stopAt({ state: node.values })
    await node.values.set('stops/1', { ...(await stop()), address: 'Hill' })
    expect(await stop()).toMatchObject({ place: { street: 'Hill' } })
  }
})

test('a change beyond the precision of checksums is not lost to retirement', async () => {
  const node = await scene()
  migrate(node, [STREET])
  const { data } = await node.state.set('stops/1', '{"address":12345678901234567890}')
  await node.state.set('stops/1', data!.replace('567890,', '567891,'))
  const backfill = migrate(node, [{ ...STREET, retired: true }])
  await backfill.catchUp()
  expect([...backfill.unconverted]).toEqual(['stops/1'])
  expect((await node.store.read('stops/1'))!.data).toContain('567891')
})

test('a value that a write filter drops under both names is not put back', async () => {
  const write = (_: string, { status }: { status: string }) => ({ status })
  const node = await depot({ filters: { 'stops/*': { write } } })
  migrate(node)
  await node.values.set('stops/1', { address: 'Quay', done: true })
  expect(await node.stop()).toMatchObject({ done: true, status: 'delivered' })
  expect(JSON.stringify(await node.stop())).not.toContain('Quay')
})

test('an addition to a renamed field is refused, and an existing counter stays', async () => {
  const node = await depot({}, { left: 1 })
  await node.values.add('stops/1', { left: 2 })
  await migrate(node, [{ from: 'left', to: 'stock', retired: true }]).catchUp()
  await expect(node.values.add('stops/1', { stock: 1 })).rejects.toThrow('part of a migration')
  expect(await node.stop()).toEqual({ left: 3 })
})

describe('the backfill', () => {
  test.each<[string, object]>([
    ['a value without a row', { done: 'maybe' }],
    ['an object', { address: { line: 1 } }],
    ['a value in the way of the new field', { address: 'Quay', place: 'Kiel' }],
    ['an entry that would grow too large', { address: 'x'.repeat(180) }],
  ])('keeps %s through retirement, and counts it until it is corrected', async (_, data) => {
    const node = await depot({}, data)
    const start = () =>
      migrate(node, [...RETIRED, { ...STREET, retired: true }], { maxDataCharacters: 200 })
    const first = start()
    await first.catchUp()
    await first.stop()
    const second = start()
    await second.catchUp()
    expect(await node.stop()).toEqual(data)
    expect(second.report()).toMatchObject([{ left: 0, unconverted: 1 }])
    await node.values.set('stops/1', { done: true })
    await second.catchUp()
    expect(await node.stop()).toEqual({ status: 'delivered' })
    expect(second.report()).toMatchObject([{ unconverted: 0 }])
  })

  test('resumes at its saved position, and starts over with other steps', async () => {
    const node = await scene()
    await node.store.write(
      Array.from({ length: 450 }, (_, n) => ({
        path: `stops/${n}`,
        decide: () => '{"done":true}',
      })),
    )
    const first = migrate(node)
    const stopped = new Promise((resolve) => {
      const unwatch = node.store.watch(() => {
        unwatch()
        resolve(first.stop())
      })
    })
    await Promise.all([first.catchUp(), stopped])
    expect(first.report()).toMatchObject([{ left: 250 }])
    const reads = vi.spyOn(node.store, 'changesAfter')
    await migrate(node).catchUp()
    expect(reads.mock.calls[0]![0]).toBe(200)
    expect(await node.values.list('stops/*', { where: { status: 'delivered' } })).toHaveLength(450)
    await migrate(node, RETIRED).catchUp()
    expect(await node.values.list('stops/*', { where: { done: true } })).toEqual([])
  })

  test('reports the last write of an old field, also after a restart', async () => {
    const node = await depot()
    const first = migrate(node, [STATUS])
    await first.catchUp()
    await node.values.patch('stops/1', { done: true })
    const writtenMs = Number(node.env.now() / 1_000_000n)
    node.env.stepClock(500)
    await node.values.patch('stops/1', { status: 'failed' })
    await node.values.set('stops/1', { ...(await node.stop()), note: 1 })
    await first.stop()
    const second = migrate(node, RETIRED)
    await second.catchUp()
    expect(second.report()[0]!.oldFields).toEqual([{ field: 'done', retired: true, writtenMs }])
  })

  test('leaves pulled entries to the leader', async () => {
    const node = await depot()
    await migrate(node, STEPS, { pulled: ['stops/*'] }).catchUp()
    expect(await node.stop()).not.toHaveProperty('status')
  })

  test.each([
    ['set', 'deleting'],
    ['set', 'migrating'],
    ['patch', 'deleting'],
    ['patch', 'migrating'],
  ] as const)(
    'does not undo the automatic delete of a %s, if the %s node merges first',
    async (op, merger) => {
      const [deleting, migrating, editing] = [await depot(), await scene(), await scene()]
      await deleting.values[op]('stops/1', { done: true })
      for (const node of [migrating, editing]) await send(deleting, node)
      await deleting.store.write([{ path: 'stops/1', inferred: true, decide: () => null }])
      await migrate(migrating, [STATUS]).catchUp()
      if (merger === 'deleting') await send(migrating, deleting)
      await send(deleting, migrating)
      await send(migrating, deleting)
      expect([await deleting.paths(), await migrating.paths()]).toEqual([[], []])

      migrate(editing)
      editing.env.stepClock(20)
      await editing.values.patch('stops/1', { note: 'a real edit' })
      await send(editing, deleting)
      expect(await deleting.stop()).toMatchObject({ note: 'a real edit' })
    },
  )

  test('causes no conflict with a set that crosses it', async () => {
    const [shop, office] = [await depot(), await scene()]
    await send(shop, office)
    await migrate(office).catchUp()
    await shop.values.set('stops/1', { done: true })
    expect((await send(shop, office)).contests).toEqual([])
  })
})

test('a future-dated version stays hidden, and is migrated when it shows', async () => {
  const node = await depot()
  migrate(node)
  await node.take('stops/2', node.env.now() + 120_000_000_000n, '{"done":true}')
  await node.store.migrate(['stops/2'])
  expect(await node.stop(2)).toBeUndefined()
  await node.pass(120_000, 10_000)
  expect(await node.stop(2)).toMatchObject({ status: 'delivered' })
})

test('a clock correction applies to a write whose old field was retired', async () => {
  const node = await scene()
  migrate(node, RETIRED)
  node.env.stepClock(3_600_000)
  await node.values.set('stops/1', { done: true })
  node.store.correctClock(-3_600_000_000_000n)
  expect(await node.store.restamp()).toBe(1)
  const entry = (await node.store.read('stops/1'))!
  expect(timestampOf(entry)).toBeLessThan(node.store.time() + 1000n)
  expect(entry.data).toBe('{"status":"delivered"}')
})

test('a delete by conditions is refused wherever a migration leaves their field missing', async () => {
  const node = await depot()
  await node.values.set('stops/2', { done: 'maybe' })
  const remove = (field: string, ne: string | boolean) =>
    node.values.delete('stops/*', {
      where: { $or: [{ [field]: { exists: false } }, { [field]: { ne } }] },
    })
  const backfill = migrate(node)
  await expect(remove('status', 'open')).rejects.toThrow('the backfill has not ended')
  await backfill.catchUp()
  await expect(remove('status', 'open')).rejects.toThrow("'stops/2' is not converted")
  await node.values.patch('stops/2', { done: true })
  await remove('status', 'open')
  await migrate(node, RETIRED).catchUp()
  await expect(remove('done', false)).rejects.toThrow('that is retired')
  node.store.migrator = undefined
  await expect(remove('done', false)).rejects.toThrow('a migration has retired')
  expect(await node.paths()).toEqual(['stops/1'])
})

test.each([0, 3_600_000])(
  'a backfill under a fast clock keeps the time and writer of a write that was %i ms ahead',
  async (aheadMs) => {
    const node = await scene()
    const written = node.env.now()
    node.env.stepClock(aheadMs)
    await node.values.set('stops/1', { done: true })
    await node.pass(600_000)
    node.env.stepClock(3_600_000 - aheadMs)
    await migrate(node).catchUp()
    node.store.correctClock(-3_600_000_000_000n)
    await node.store.restamp()
    const entry = (await node.store.read('stops/1'))!
    expect(Math.abs(Number(timestampOf(entry) - written))).toBeLessThan(1e6)
    expect(lastWriteIn(entry).author.origin).toBe('own')
  },
)

test('a set that loses to a concurrent one is a conflict, also after retirement', async () => {
  const node = await scene()
  migrate(node, RETIRED)
  await node.values.set('stops/1', { done: true })
  const { contests } = await node.take('stops/1', node.env.now() + 5000n, '{"status":"open"}')
  expect(contests).toHaveLength(1)
})

describe('an old app edits a retired field, and saves the whole entry that it has read', () => {
  const chain = [...RETIRED, { from: 'status', to: 'state', retired: true }]

  test.each([
    ['has retired it', RETIRED, RETIRED],
    ['has retired its successor too', chain, chain],
    ['has not retired it yet', RETIRED, [STATUS]],
  ])('a node that %s refuses the write', async (_, atOffice, atShop) => {
    const [office, shop] = [await depot(), await scene()]
    await migrate(office, atOffice).catchUp()
    migrate(shop, atShop)
    await send(office, shop)
    const read = await stopAt({ state: shop.values })
    for (const op of ['set', 'patch'] as const)
      await expect(shop.values[op]('stops/1', { ...read, done: true })).rejects.toThrow('disagrees')
    await shop.values.set('stops/1', { ...read, done: false })
  })

  test('an edit from a node without the step is kept and reported', async () => {
    const [office, shop] = [await depot(), await scene()]
    const backfill = migrate(office, RETIRED)
    await backfill.catchUp()
    await send(office, shop)
    await shop.values.set('stops/1', { ...(await office.stop()), done: true })
    await send(shop, office)
    await backfill.catchUp()
    expect(await office.stop()).toMatchObject({ done: true, status: 'open' })
    expect([...backfill.unconverted]).toEqual(['stops/1'])
    await office.values.patch('stops/1', { status: 'delivered' })
    expect(await office.stop()).toEqual({ address: 'Quay', status: 'delivered' })
  })
})

test('a retired nested field adds no object to a new entry', async () => {
  const node = await depot()
  migrate(node, [{ from: 'place.street', to: 'street', retired: true }])
  await node.values.set('stops/1', { street: 'Quay' })
  expect(await node.stop()).toEqual({ street: 'Quay' })
})

describe('a patch that repeats one value of a row', () => {
  const STATE = {
    from: 'status',
    to: 'state',
    values: [
      ['open', 'todo'],
      ['open', 'doing'],
    ],
  }
  const FINER_OLD = { ...STATUS, values: [...STATUS.values, ['no', 'open']] }

  test.each([
    ['the new field', [STATUS], { status: 'failed' }, { done: false }],
    ['the successor of a retired field', RETIRED, { status: 'failed' }, { done: false }],
    ['the end of a chain', [STATUS, STATE], { state: 'doing' }, { done: false }],
    ['the old field', [FINER_OLD], { done: 'no' }, { status: 'open' }],
  ])('leaves %s alone, and outranks an earlier edit elsewhere', async (_, steps, stored, patch) => {
    for (const isOffline of [false, true]) {
      const [node, peer] = [await depot({}, stored), await scene()]
      for (const each of [node, peer]) migrate(each, steps)
      await send(node, peer)
      peer.env.stepClock(5)
      await peer.values.patch('stops/1', { done: true })
      const write = { path: 'stops/1', stamp: node.env.now(), data: JSON.stringify(patch) }
      if (isOffline) await node.state.deliver(DEVICE, [{ kind: 'patch', ...write }])
      else await node.values.patch('stops/1', patch)
      await send(node, peer)
      await send(peer, node)
      for (const { values } of [node, peer])
        expect(await stopAt({ state: values })).toMatchObject(stored)
    }
  })
})

test('after a correction of values, retirement waits for each entry that has the typo', async () => {
  const node = await depot({}, { done: true })
  await migrate(node, [
    {
      ...STATUS,
      values: [
        [true, 'delivred'],
        [false, 'open'],
      ],
    },
  ]).catchUp()
  await node.values.set('stops/2', { done: false })
  await node.values.set('stops/3', { done: false })
  await node.values.patch('stops/3', { done: true })
  const backfill = migrate(node, RETIRED)
  await backfill.catchUp()
  expect([...backfill.unconverted].sort()).toEqual(['stops/1', 'stops/3'])
  expect(await node.stop()).toMatchObject({ done: true, status: 'delivred' })
  await node.values.patch('stops/1', { done: true })
  await node.values.patch('stops/3', { status: 'failed' })
  expect(await Promise.all([1, 2, 3].map(node.stop))).toEqual(
    ['delivered', 'open', 'failed'].map((status) => ({ status })),
  )
})

describe('a new name that is in use already', () => {
  const TITLE = { from: 'name', to: 'title' }
  const ADA = { name: 'Ada', title: 'Dr' }

  test.each([{}, { name: 'Ada' }, { title: 'Dr' }])(
    'keeps both values of an entry that was patched by %j, and reports it',
    async (patch) => {
      const node = await depot({}, { ...ADA, ...('name' in patch && { name: 'A' }) })
      await node.values.patch('stops/1', patch)
      for (const retired of [false, true]) {
        const backfill = migrate(node, [{ ...TITLE, retired }])
        await backfill.catchUp()
        expect(await node.stop()).toEqual(ADA)
        expect([...backfill.unconverted]).toEqual(['stops/1'])
      }
    },
  )

  test('keeps both through edits, until one is removed', async () => {
    const node = await depot({}, ADA)
    await migrate(node, [TITLE]).catchUp()
    await node.values.patch('stops/1', { name: 'Ada L.' })
    await node.values.set('stops/1', { ...(await node.stop()), title: 'Prof' })
    expect(await node.stop()).toEqual({ name: 'Ada L.', title: 'Prof' })
    await node.values.patch('stops/1', { title: null, degree: 'Prof' }, { form: 'merge-patch' })
    expect(await node.stop()).toMatchObject({ name: 'Ada L.', title: 'Ada L.', degree: 'Prof' })
  })

  test('erases nothing if it was removed before the migration', async () => {
    const node = await depot({}, ADA)
    await node.values.patch('stops/1', { title: null }, { form: 'merge-patch' })
    await migrate(node, [TITLE]).catchUp()
    expect(await node.stop()).toMatchObject({ name: 'Ada', title: 'Ada' })
  })
})

test.each([[''], [null], [[]]])('a new field that held %j erases no old value', async (street) => {
  const data = { address: 'Quay', place: { street } }
  const node = await depot({}, data)
  await node.values.set('stops/2', { address: 'Quay' })
  await node.state.patch('stops/2', JSON.stringify({ place: { street } }))
  for (const retired of [false, true]) {
    const backfill = migrate(node, [{ ...STREET, retired }])
    await backfill.catchUp()
    expect([await node.stop(), await node.stop(2), backfill.unconverted.size]).toEqual([
      data,
      data,
      2,
    ])
  }
  migrate(node, [STREET])
  await node.values.patch('stops/1', { address: 'Quay' })
  expect(await node.stop()).toMatchObject({ place: { street: 'Quay' } })
  await node.values.set('stops/1', { ...(await node.stop()), place: { street } })
  expect(await node.stop()).toMatchObject({ address: street })
})

test('additions count on top of a default, also from a slow device and a node without the step', async () => {
  const [node, peer] = [await depot({}, {}), await scene()]
  const written = timestampOf((await node.store.read('stops/1'))!)
  await send(node, peer)
  peer.env.stepClock(5)
  await peer.values.add('stops/1', { stock: -1 })
  const backfill = migrate(node, [{ to: 'stock', default: 100 }])
  await backfill.catchUp()
  const sale = { kind: 'add' as const, path: 'stops/1', data: '{"stock":-10}' }
  const sales = [1n, 2n].map((ns) => ({ ...sale, stamp: written + ns }))
  for (let attempt = 0; attempt < 2; attempt++) await node.state.deliver(DEVICE, sales)
  await send(peer, node)
  await node.values.add('stops/1', { stock: -2 })
  await backfill.catchUp()
  expect([await node.stop(), backfill.unconverted.size]).toEqual([{ stock: 77 }, 0])
})

test('arrays are values of defaults and rows, however they are spelt', async () => {
  const node = await depot({}, { role: 'none' })
  const values = [
    ['none', []],
    ['all', ['read', { a: 1, b: [2] }]],
  ]
  const steps = [
    { from: 'role', to: 'roles', values },
    { to: 'tags', default: [] },
  ]
  await migrate(node, steps).catchUp()
  expect(await node.stop()).toMatchObject({ roles: [], tags: [] })
  await node.state.patch('stops/1', '{"roles":[ "read", {"b":[2],"a":1} ]}')
  expect(await node.stop()).toMatchObject({ role: 'all' })
  const entry = { path: 'stops/1', data: JSON.stringify({ ...(await node.stop()), roles: [] }) }
  const shown = new Translator({ 'stops/*': steps }, refuse).translate(entry, { roles: [] })
  expect(shown.data).toContain('"role":"none"')
})

describe('an addition that is dated 1 ns after the set, as a default is', () => {
  const STOCK = [{ to: 'stock', default: 100 }]
  const sale = (stamp: bigint) => ({
    kind: 'add' as const,
    path: 'stops/1',
    data: '{"stock":-1}',
    stamp,
  })

  test.each(['node', 'device'])('counts if a slow %s makes it without the step', async (writer) => {
    const [node, peer] = [await scene(), await scene()]
    node.env.stepClock(500)
    await node.values.set('stops/1', {})
    await send(node, peer)
    const written = timestampOf((await peer.store.read('stops/1'))!)
    if (writer === 'node') await peer.values.add('stops/1', { stock: -1 })
    else await peer.state.deliver(DEVICE, [sale(written + 1n)])
    await migrate(node, STOCK).catchUp()
    await send(peer, node)
    await send(node, peer)
    for (const { values } of [node, peer])
      expect(await stopAt({ state: values })).toEqual({ stock: 99 })
  })

  test.each([0, -500])(
    'is not mistaken for the next write under a filter, %i ms later',
    async (ms) => {
      const write = (_: string, data: { stock?: number }) => ({ ...data, label: `${data.stock}` })
      const node = await depot({ filters: { 'stops/*': { write } } }, {})
      const written = timestampOf((await node.store.read('stops/1'))!)
      await migrate(node, STOCK).catchUp()
      node.env.stepClock(ms)
      await node.state.deliver(DEVICE, [sale(written + 1n), sale(written + 2n)])
      expect(await node.stop()).toEqual({ stock: 98, label: '98' })
    },
  )
})

describe('a delete by a condition goes on', () => {
  const purge = ({ values }: Awaited<ReturnType<typeof depot>>) =>
    values.delete('stops/*', { where: { done: true } })

  test('after a change of values', async () => {
    const node = await depot({}, { done: true })
    await migrate(node, [{ ...STATUS, values: [[true, 'closed']] }]).catchUp()
    await migrate(node, [STATUS]).catchUp()
    await purge(node)
    expect(await node.stop()).toBeUndefined()
  })

  test('before an upgraded node has checked its entries again', async () => {
    const node = await depot({}, { done: true })
    await migrate(node, [{ ...STATUS, values: [[true, 'closed']] }]).catchUp()
    const { store, env } = node
    // The progress as 0.5.0 saves it.
    const steps = parseMigrations({ 'stops/*': [STATUS] }, refuse)
    const scope = env.hash(JSON.stringify([store.epoch, [], 1e6, ...steps]))
    const saved = { progress: { scope, seq: store.seq }, unconverted: [], oldWritesMs: {} }
    await store.saveNotes([{ name: RECORD.backfill, value: pack(JSON.stringify(saved)) }])
    const backfill = migrate(node, [STATUS])
    await backfill.catchUp()
    expect(backfill.unconverted.size).toBe(0)
    await node.values.delete('stops/*', { where: { done: false } })
    await backfill.catchUp()
    expect([...backfill.unconverted]).toEqual(['stops/1'])
  })
})

test.each([
  ['are removed', true, {}],
  ['give null another meaning', null, { values: [[null, 'open']] }],
])('retirement keeps the old field if the values of its step %s', async (_, done, changed) => {
  const node = await depot({}, { done })
  const step = { from: 'done', to: 'status' }
  await migrate(node, [{ ...step, values: [[done, 'closed']] }]).catchUp()
  await migrate(node, [{ ...step, ...changed, retired: true }]).catchUp()
  expect(await node.stop()).toMatchObject({ done, status: 'closed' })
})

test('a delete by a condition is refused for an entry that is too large to convert', async () => {
  const node = await depot({}, { address: 'Quay'.padEnd(600_000) })
  await migrate(node, [STREET]).catchUp()
  const where = { $or: [{ 'place.street': { exists: false } }, { 'place.street': { ne: 'Pier' } }] }
  await expect(node.values.delete('stops/*', { where })).rejects.toThrow('is not converted')
})
