import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Remote } from '../../../src/cli/remote.ts'
import { runAnswering } from '../../cli/answering.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { LAMP, MUG, shop, PRICES, editedExport, beforeBatches } from './updated-shop.ts'

test('an update patches the cells that differ, and makes the entries that are new', async () => {
  const { command, held, store } = await shop()
  const { seq } = store
  const flags = ['--number', 'price', '--update']
  const dry = await run(command(PRICES, ...flags, '--dry-run'))
  expect([dry.stdout.split('\n')[0], store.seq]).toEqual([
    'articles/1\t[{"op":"add","path":"/price","value":12}]',
    seq,
  ])
  const { stderr } = await runAnswering('n', command(PRICES, ...flags))
  for (const said of [dry.stderr, stderr])
    expect(said).toContain('adds 1 entry, changes 1 and leaves 1\n3 records')
  expect([await held(), store.seq]).toEqual([
    [{ ...LAMP, price: 12 }, MUG, { id: '3', price: 7 }],
    seq + 2,
  ])
})

test('a stocktake sets its column, also where the number is the same, but for empty cells', async () => {
  const { state, store, command, held } = await shop()
  const sale = {
    kind: 'add',
    path: 'articles/1',
    data: '{"left":-1}',
    stamp: store.nextStamp(),
  } as const
  await run(command('id;left;name\n1;9;\n2;;\n', '--update', '--stocktake', 'Left'))
  await state.text.deliver('c'.repeat(32), [sale])
  expect(await held()).toEqual([LAMP, MUG])
  await run(command('[{"id":1,"left":3,"sizes":{"l":null}}]', '--update', '--stocktake', 'left'))
  expect(await held()).toEqual([{ ...LAMP, left: 3, sizes: { m: 3, l: null } }, MUG])
})

test('a stocktake that confirms a number holds where no sale has arrived yet', async () => {
  const { state, store, command, held } = await shop()
  const sale = {
    kind: 'add',
    path: 'articles/2',
    data: '{"left":-1}',
    stamp: store.nextStamp(),
  } as const
  await run(command('[{"id":2,"left":30}]', '--update', '--stocktake', 'left'))
  await state.text.deliver('c'.repeat(32), [sale])
  expect(await held()).toEqual([LAMP, MUG])
})

test('booleans are read by a flag or a type', async () => {
  const { command, held } = await shop()
  await run(
    command(
      'id,hidden,new\n1,FALSE,1\n2,Yes,\n',
      '--update',
      '--columns',
      'id,hidden:boolean,new',
      '--boolean',
      'new',
    ),
  )
  expect(await held()).toEqual([
    { ...LAMP, hidden: false, new: true },
    { ...MUG, hidden: true },
  ])
})

test('an update of many entries with counters is split into batches that the node accepts', async () => {
  const { state, command } = await shop()
  const wide = Object.fromEntries(Array.from({ length: 900 }, (_, n) => [`m${n}`, n]))
  const ids = Array.from({ length: 30 }, (_, n) => `w${n}`)
  await state.batch(ids.map((id) => ({ op: 'set', path: `articles/${id}`, data: wide })))
  await Promise.all(ids.map((id) => state.add(`articles/${id}`, { left: 1 })))
  await run(command(JSON.stringify(ids.map((id) => ({ id, price: 1 }))), '--update'))
  expect((await state.count('articles/*', { where: { price: 1, left: 1 } })).count).toBe(30)
})

test('an update says for each field what it adds and changes, and a dry run what it removes', async () => {
  const { command } = await shop()
  const args = command('id,price,note\n1,12,new\n2,5,\n', '--number', 'price')
  const replaced = (await run([...args, '--dry-run'])).stderr
  expect(replaced).toMatch(/^name +0 +0 +2 +articles\/1: removed$/m)
  const { stderr } = await run([...args, '--update'])
  expect(stderr).toMatch(/^field +added +changed +removed +example$/m)
  expect(stderr).toMatch(/^price +0 +2 +0 +articles\/1: 10 -> 12$/m)
  expect(stderr).toMatch(/^note +1 +0 +0 +articles\/1: "new"$/m)
})

test('a heading in another case or spacing is matched to its field, also in new entries', async () => {
  const { state, command, held } = await shop()
  await state.patch('articles/2', { unitSize: 'cup' })
  const flags = ['--update', '--number', 'price', '--stocktake', 'left']
  const { stderr } = await run(command('ID,Price,Left,Unit Size\n1,12,20,box\n', ...flags))
  expect(stderr).toContain('"Price" is taken as the field "price"')
  await run(command('ID,NAME\n3,Pot\n'))
  expect(await held()).toEqual([
    { ...LAMP, price: 12, left: 20, unitSize: 'box' },
    { ...MUG, unitSize: 'cup' },
    { id: '3', name: 'Pot' },
  ])
})

test('a heading is matched to a field that only an old entry has', async () => {
  const { state, command } = await shop()
  const ids = Array.from({ length: 1100 }, (_, n) => `n${n}`)
  await state.batch(
    ids.slice(0, 100).map((id) => ({ op: 'set', path: `articles/${id}`, data: { id } })),
  )
  await state.batch(
    ids.slice(100).map((id) => ({ op: 'set', path: `articles/${id}`, data: { id } })),
  )
  expect((await run(command('id,Hidden,Note\nn1,yes,new\n', '--update'))).code).toBe(0)
  expect((await state.get('articles/n1'))!.data).toEqual({ id: 'n1', hidden: 'yes', Note: 'new' })
})

test('only a cell that a spreadsheet has damaged leaves the stored value', async () => {
  const { state, command } = await shop()
  for (const [code, cell, isDamaged] of [
    ['4006381333931', '4.00638E+12', true],
    ['4006381333931', '"4,00638E+12"', true],
    [4006381333931, '4.00638E+12', true],
    ['4006381333931', '4006380000000', true],
    ['1234567890123456789', '1234567890123450000', true],
    ['01067', '1067', true],
    ['+4930123', '4930123', true],
    ['1.10', '1.1', true],
    ['2026-01-31', '31.01.2026', true],
    ['2026-01-31', '1/31/26', true],
    ['2026-01-31', '31/01/2026', true],
    ['2026-01-31', '2026/1/31', true],
    ['2026-03-01', '03.01.2026', false],
    ['2026-03-01', '2026/01/03', false],
    ['2026-03-25', '26.03.2025', false],
    ['2026-03-25', '25.03.1926', false],
    ['4006381333931', '4006381333900', false],
    ['01067', '1068', false],
    ['12345678901234567890', '1.23456789012346E+019', true],
    [1798709284127001, '1.798709284127E+015', true],
    [0.3333333333333333, '0.333333333333333', true],
    [0.30000000000000004, '0.3', true],
    ['2026-01-02T10:00:00Z', '2026-02-01T10:00:00', false],
    ['2026-01-31T10:00', '2026-01-31T10:00Z', false],
    ['9:05', '9:05 PM', false],
    ['1:02:03.2', '1:02:03.3', false],
    ['1/2', '2/1', false],
    ['7%', '7', false],
    ['$5', '€5', false],
    ['0.333', '0.33', false],
    ['1067', '01067', false],
    ['2026-01-31', '2026-02-01', false],
  ] as const) {
    for (const flags of [['--update'], []]) {
      await state.set('articles/3', { code, name: 'Pen' })
      const { stderr } = await run(command(`id,code,name\n3,${cell},Biro\n`, '--yes', ...flags))
      expect(stderr.includes('keeps the stored value "code" in 1 entry'), cell).toBe(isDamaged)
      expect((await state.get('articles/3'))!.data, cell).toMatchObject({
        code: isDamaged ? code : cell,
        name: 'Biro',
      })
    }
  }
})

test.each(['patch', 'set'] as const)('a counter stays one after a stocktake by %s', async (op) => {
  const { state, command } = await shop()
  for (const left of [8, 7]) await state[op]('articles/1', { left })
  const { stderr } = await run(command('[{"id":1,"left":9}]', '--update'))
  expect(stderr).toContain('leaves alone the count "left"')
  expect((await state.get('articles/1'))!.data).toMatchObject({ left: 7 })
})

test.each([
  ['a.csv', 'set'],
  ['a.csv', 'import'],
  ['a.ndjson', 'set'],
])('an older %s is refused by name after a stocktake by a whole %s', async (name, way) => {
  const { url, state, command, held } = await shop()
  const text = await editedExport(url, name)
  const counted = { ...LAMP, left: 7, sizes: { m: 1, l: 4 } }
  if (way === 'set') await state.set('articles/1', counted)
  else await run(command(JSON.stringify([counted]), '--yes'))
  await state.patch('articles/1', { note: 'counted' })
  const { code, stderr } = await run(command(text, '--update'))
  expect(stderr).toMatch(/number "sizes.m" in 1 entry written whole .* by --stocktake/)
  expect([code, await held()]).toEqual([2, [{ ...counted, note: 'counted' }, MUG]])
  await run(command(text, '--update', '--stocktake', 'left,sizes.m', '--yes'))
  expect(await held()).toEqual([
    { ...LAMP, note: 'counted' },
    { ...MUG, name: 'Cup' },
  ])
})

test.each(['set', 'import', 'peer', 'device'])(
  'a script that imports a table without times keeps a whole stocktake by %s',
  async (way) => {
    const { url, state, store, command, held } = await shop()
    await state.add('articles/1', { sizes: { m: -1 } })
    const table = `${scratchDir()}/articles.csv`
    await run(['export', table, '--no-times', '--key', 'articles/*', '--url', url])
    const counted = { ...LAMP, left: 7, sizes: { m: 1, l: 4 } }
    const [path, data] = ['articles/1', JSON.stringify(counted)]
    if (way === 'set') await state.set(path, counted)
    if (way === 'import') await run(command(`[${data}]`, '--yes'))
    if (way === 'peer') {
      const peer = await runningNode({ leader: url })
      await expect.poll(() => peer.state.get(path)).toBeTruthy()
      await peer.state.set(path, counted)
    }
    if (way === 'device') {
      const stamp = store.nextStamp()
      await state.patch(path, { name: 'Lamp' })
      await state.text.deliver('c'.repeat(32), [{ kind: 'set', path, data, stamp }])
    }
    await expect.poll(held).toEqual([counted, MUG])
    await state.set('articles/2', { ...MUG, left: 28 })
    const edited = readFileSync(table, 'utf8').replace('Mug,4', 'Cup,5')
    const { code, stderr } = await run(command(edited, '--update', '--yes'))
    expect(stderr).toMatch(/"left" in 2 entries, "sizes.m" in 1 entry; --stocktake/)
    expect([code, await held()]).toEqual([
      0,
      [counted, { ...MUG, name: 'Cup', price: 5, left: 28 }],
    ])
  },
)

test('a stocktake that arrives late does not end the counter of a newer entry', async () => {
  const { state, store, command } = await shop()
  const late = { path: 'articles/1', data: JSON.stringify(LAMP), stamp: store.nextStamp() }
  await state.set('articles/3', { id: 3, left: 9 })
  await state.add('articles/3', { left: -1 })
  await state.set('articles/3', { id: 3, left: 7 })
  await state.text.deliver('c'.repeat(32), [{ kind: 'set', ...late }])
  await run(command('[{"id":3,"left":9}]', '--update'))
  expect((await state.get('articles/3'))?.data).toEqual({ id: 3, left: 7 })
})

test('a field is no counter in entries that are created after its last one was overwritten', async () => {
  const { state, command, held } = await shop()
  await state.set('articles/1', LAMP)
  await state.delete('articles/*')
  await state.set('articles/1', LAMP)
  await run(command('[{"id":1,"left":3}]', '--update'))
  expect(await held()).toEqual([{ ...LAMP, left: 3 }])
})

test('a column that is out of date can be left out', async () => {
  const { url, state, command, held } = await shop()
  const text = await editedExport(url, 'a.csv')
  await state.set('articles/1', { ...LAMP, left: 7 })
  await run(command(text, '--update', '--columns', 'name,price'))
  expect(await held()).toEqual([
    { ...LAMP, left: 7 },
    { ...MUG, name: 'Cup' },
  ])
})

test('an export from after a full overwrite changes numbers, also with rounded timestamps', async () => {
  const { url, state, command, held } = await shop()
  await state.set('articles/2', { ...MUG, left: 20 })
  const table = await editedExport(url, 'a.csv')
  const { created, updated } = (await state.get('articles/2'))!
  await state.add('articles/2', { left: -1 })
  expect(
    (await runAnswering('no', command(table.replace('Cup,4', 'Cup,5'), '--update'))).code,
  ).toBe(0)
  expect((await held())[1]).toEqual({ ...MUG, name: 'Cup', price: 5, left: 19 })
  const times = { created: Number(created), updated: Number(updated) }
  await run(
    command(
      JSON.stringify({ path: 'articles/2', ...times, data: { price: 6 } }),
      '--update',
      '--yes',
    ),
  )
  expect((await held())[1]).toMatchObject({ price: 6 })
})

test('an exported table without times lists the numbers that it overwrites, and asks', async () => {
  const { state, command, held } = await shop()
  await state.set('articles/1', { ...LAMP, price: 7 })
  const args = command('$path,price:number\narticles/1,9\n', '--update')
  expect((await runAnswering('no', args)).stderr).toMatch(/"price" in 1 entry; .* a stocktake/)
  expect((await held())[0]).toMatchObject({ price: 7 })
  await runAnswering('yes', args)
  expect((await held())[0]).toMatchObject({ price: 9 })
})

test('a dry run and a long import check schemas and unique fields before any write', async () => {
  const schema = { properties: { price: { minimum: 0 } } }
  const { state, store, command } = await shop({
    filters: { 'articles/*': { schema } },
    unique: { 'articles/*': ['name'] },
  })
  const rows = Array.from({ length: 1001 }, (_, n) => `n${n},Name ${n},1\n`).join('')
  const flags = ['--update', '--number', 'price']
  const { seq } = store
  for (const [text, more, said] of [
    ['x,X,-1\n', ['--dry-run'], /SCHEMA_VIOLATED.*line 2 of/],
    ['x,Mug,1\n', ['--dry-run'], /VALUE_TAKEN.*line 2 of/],
    [`${rows}x,X,-1\n`, [], /SCHEMA_VIOLATED.*line 1003 of/],
    [`${rows}x,Name 0,1\n`, [], /1003.*'name' must be unique, and line 2 has "Name 0" too/],
  ] as const) {
    const { code, stderr } = await run(command(`id,name,price\n${text}`, ...flags, ...more))
    expect([code, stderr, store.seq]).toEqual([1, expect.stringMatching(said), seq])
  }
  // The first batch gives up a name that the second takes.
  expect((await run(command(`id,name,price\n2,Cup,1\n${rows}x,Mug,1\n`, ...flags))).code).toBe(0)
  expect((await state.get('articles/x'))!.data).toMatchObject({ name: 'Mug' })
})

test.each([
  [{ op: 'patch', data: { price: 12 } }, `"price" of 'articles/1' was written`],
  [
    { op: 'patch', data: { name: null }, form: 'merge-patch' },
    `"name" of 'articles/1' was written`,
  ],
  [{ op: 'set', data: { ...LAMP, name: 'Light' } }, `"name" of 'articles/1' was written`],
  [{ op: 'delete' }, `'articles/1' has no entry now`],
] as const)('an older export does not silently undo %j', async (write, why) => {
  const { url, state, command, held } = await shop()
  const [table, json] = [await editedExport(url, 'a.csv'), await editedExport(url, 'a.ndjson')]
  await state.batch([{ ...write, path: 'articles/1' }])
  const before = await held()
  expect((await run(command(table, '--update'))).stderr).toMatch(
    new RegExp(`to write anyway.*${why}`),
  )
  expect((await runAnswering('no', command(json, '--update'))).stderr).toContain(why)
  expect(await held()).toEqual(before)
  await run(command(table.replace(/at \S+Z \w+/, ''), '--update', '--yes'))
  expect(await held()).toEqual([LAMP, { ...MUG, name: 'Cup' }])
})

test('a table with times can be imported after sales, twice, and into another glob', async () => {
  const { url, state, command, held } = await shop()
  await state.patch('articles/2', { name: 'Mug' })
  const args = command(await editedExport(url, 'a.csv'), '--update')
  await state.add('articles/2', { left: -1 })
  for (const more of [[], [], ['--into', 'copies/*']])
    expect((await run([...args, ...more])).code).toBe(0)
  expect(await held()).toEqual([LAMP, { ...MUG, name: 'Cup', left: 29 }])
})

test('times protect a table that has only texts, and other exports warn', async () => {
  const { url, state, command, held } = await shop()
  await state.delete('articles/*')
  await state.set('articles/2', { name: 'Mug' })
  const table = await editedExport(url, 'a.csv')
  await state.patch('articles/2', { name: 'Pot' })
  await run(command(table, '--update'))
  expect(await held()).toEqual([{ name: 'Pot' }])
  const json = (await editedExport(url, 'a.ndjson')).replace('Pot', 'Jug')
  for (const text of [json, '$path,name\narticles/2,Cup\n']) {
    const { stderr } = await run(command(text, '--update'))
    expect(stderr).toContain('changes since the export may be overwritten')
  }
})

test.each([[['--update']], [[]]])(
  'a shortened id asks first with %j, unless the file has both',
  async (flags) => {
    const { state, command, held } = await shop()
    await state.set('articles/0042', { name: 'Pen' })
    const args = command('id,name\n42,Biro\n', ...flags)
    expect((await runAnswering('no', args)).stderr).toContain("creates '42' beside '0042'")
    expect(await held()).toHaveLength(3)
    expect((await run([...args, '--yes'])).code).toBe(0)
    expect(await held()).toHaveLength(4)
    await state.delete('articles/42')
    await runAnswering('no', command('id,name\n42,Biro\n0042,Pen\n', ...flags))
    expect(await held()).toHaveLength(4)
  },
)

test.each([200, 2000])('a new numeric id lists few of %i entries', async (count) => {
  const { state, command } = await shop()
  const ids = Array.from({ length: count }, (_, n) => 1000 + n)
  await Promise.all(
    ['0042', '+43', ...ids].map((id) => state.set(`articles/${id}`, { id, name: 'Pen' })),
  )
  const ask = vi.spyOn(Remote.prototype, 'ask')
  onTestFinished(() => ask.mockRestore())
  const { stderr } = await run(command('id,name\n42,Biro\n43,Ink\n', '--dry-run'))
  expect(stderr).toMatch(/'42' beside '0042'.*'43' beside '\+43'/)
  const reads = ask.mock.calls.filter(([method]) => method === 'GET')
  expect(reads.map(([, target]) => target)).toEqual([
    '/articles/0*?limit=50',
    '/articles/%2B*?limit=50',
    '/articles/*?limit=50',
  ])
})

test('a shortened id is found once among many that begin with 0', async () => {
  const { state, command } = await shop()
  await Promise.all(Array.from({ length: 1100 }, (_, n) => state.set(`articles/00${n + 10}`, {})))
  const { stderr } = await run(command('id,name\n10,Biro\n1109,Ink\n', '--dry-run'))
  expect(stderr.match(/beside '\d+'/g)?.sort()).toEqual(["beside '0010'", "beside '001109'"])
})

test.each([[['--update']], [[]]])(
  'an export from before a revert does not bring back the import with %j',
  async (flags) => {
    const { url, state, command, held } = await shop({ history: { 'articles/*': 10 } })
    const { created } = (await state.get('articles/2'))!
    const since = Number(BigInt(created) / 1_000_000n) + 1
    await expect.poll(Date.now).toBeGreaterThan(since)
    await run(command(JSON.stringify([{ ...MUG, price: 400 }]), ...flags))
    const older = await editedExport(url, 'a.csv')
    await run([
      'revert',
      '--yes',
      'articles/*',
      '--since',
      new Date(since).toISOString(),
      '--url',
      url,
    ])
    const newer = (await editedExport(url, 'a.csv')).replace('Cup,4,', 'Cup,5,')
    for (let sale = 0; sale < 8; sale++) {
      await state.add('articles/2', { left: -1 })
      await state.patch('articles/2', { sale })
    }
    expect((await run(command(older, '--update'))).stderr).toContain(
      `"price" of 'articles/2' was written`,
    )
    await run(command(newer, '--update'))
    expect(await held()).toEqual([LAMP, { ...MUG, name: 'Cup', price: 5, left: 22, sale: 7 }])
  },
)

test.each(['a.csv', 'a.ndjson'])('the times of %s do not apply to another glob', async (name) => {
  const { url, state, command } = await shop()
  await state.set('copies/2', { ...MUG, price: 1 })
  await run(command(await editedExport(url, name), '--update', '--into', 'copies/*'))
  expect((await state.get('copies/2'))!.data).toMatchObject({ price: 4 })
})

test('only a date in a new format asks first', async () => {
  const { state, command } = await shop()
  for (const [code, cell, asks] of [
    ['01/02/2026', '2026-01-02', true],
    ['1.2.3', '2003/01/02', true],
    ['1/2', '01/02/26', true],
    ['5 pm', '05:00:00 PM', true],
    ['2026-01-31', '2026/02/15', true],
    ['31.01.2026', '1.2.2026', false],
    ['1.2', '1.2.1', false],
    ['soon', '2026-01-31', false],
  ] as const) {
    for (const flags of [['--update'], []]) {
      await state.set('articles/3', { code })
      await runAnswering('no', command(`id,code\n3,${cell}\n`, ...flags))
      expect((await state.get('articles/3'))!.data, cell).toMatchObject({
        code: asks ? code : cell,
      })
    }
  }
})

const WIDE = Object.fromEntries(Array.from({ length: 2000 }, (_, n) => [`n${n}`, n]))

test.each([
  ['price', { price: 12 }, {}],
  ['price', { price: null }, {}],
  ['sizes.m', { sizes: { m: 1 } }, {}],
  ['sizes', { sizes: null }, {}],
  ['wide.n1999', { wide: { n1999: 0 } }, { wide: WIDE }],
  ['wide.n1999', { wide: { n1999: null } }, { wide: WIDE }],
])('a table keeps %s after the older edit %j arrives late', async (field, data, more) => {
  const { url, state, store, command, held } = await shop()
  const path = 'articles/1'
  await state.set(path, { ...LAMP, ...more })
  const away = await runningNode()
  await away.store.merge([(await store.read(path))!], { peer: store.nodeId })
  await away.state.batch([{ op: 'patch', path, data, form: 'merge-patch' }])
  const late = (await away.store.read(path))!
  await expect.poll(() => store.nextStamp()).toBeGreaterThan(late.updated)
  await state.patch(path, { name: 'Light' })
  const table = await editedExport(url, 'a.csv')
  await store.merge([late], { peer: away.store.nodeId })
  const before = await held()
  const { stderr } = await run(command(table, '--update'))
  expect(stderr).toContain(`Conflicts: "${field}" of '${path}' was written`)
  expect(await held()).toEqual(before)
  const fresh = (await editedExport(url, 'a.csv')).replace(':1998', ':5')
  expect(/,at .*/.exec(fresh)![0].length).toBeLessThan(6100)
  expect((await run(command(fresh, '--update'))).code).toBe(0)
})

test('a table edits and adds fields beside those that have changed since its export', async () => {
  const { url, state, command, held } = await shop()
  await state.text.set('articles/1', '{\n"tags": [\n1\n], "sizes": {"m":3,"l":4}}\n')
  const table = await editedExport(url, 'a.csv')
  await state.add('articles/1', { sizes: { m: -1 } })
  await run(command(table.replace(':4}', ':5,""s"":1}').replace(/\[\s*1/, '[2'), '--update'))
  expect((await held())[0]).toEqual({ tags: [2], sizes: { m: 2, l: 5, s: 1 } })
})

test('a reformatted cell is damage in an export, and a warning elsewhere', async () => {
  const { state, command, held } = await shop()
  for (const [code, cell] of [
    ['9:05', '09:05'],
    ['2026-01-31T10:00:00Z', '2026/01/31 10:00:00'],
    ['2026-01-31T10:00:00.123Z', '2026-01-31T10:00:00'],
    ['2026-01', '2026/01/01'],
    ['9:05', '09:05:00'],
    ['14:30', '2:30:00 PM'],
    ['1/2', '2026/01/02'],
    ['7%', '0.07'],
    ['$1,000', '1000'],
    ['12E3', '12000'],
    ['true', 'TRUE'],
    ["'t Hof", 't Hof'],
  ] as const) {
    for (const flags of [['--update'], []]) {
      await state.set('articles/3', { code })
      const { stderr } = await run(
        command(`$path,code,name\narticles/3,${cell},Biro\n`, '--yes', ...flags),
      )
      expect(stderr, cell).toMatch(
        /keeps the stored value "code" .* import JSON or use skerry patch/,
      )
      const args = command(`id,code,name\n3,${cell},Biro\n`, ...flags)
      await runAnswering('no', args)
      expect((await held())[2], cell).toEqual({ code, name: 'Biro' })
      expect((await run([...args, '--yes'])).stderr, cell).toContain('in another format')
      expect((await held())[2], cell).toMatchObject({ code: cell })
    }
  }
})

test('a rounded id asks first without --update', async () => {
  const { command, held } = await shop()
  const { stderr } = await runAnswering('no', command('id,name\n4.00638E+12,Pot\n'))
  expect([stderr, await held()]).toEqual([
    expect.stringContaining('shortened the ids'),
    [LAMP, MUG],
  ])
})

test('an export whose headings have changed in case and spacing keeps its types and times', async () => {
  const { url, state, command, held } = await shop()
  const table = (await editedExport(url, 'a.csv')).replace(/.*/, (header) =>
    header.toUpperCase().replace(/[,:]/g, ' $& '),
  )
  await run(command(table, '--update'))
  expect(await held()).toEqual([LAMP, { ...MUG, name: 'Cup' }])
  await state.patch('articles/1', { price: 12 })
  expect((await run(command(table, '--update'))).stderr).toContain('Conflicts: "price"')
})

/** Asks first with and without `--update`. */
const UNDATED = '$path,price:number\narticles/1,9\narticles/3,7\n'

test.each([
  [['--update'], { op: 'patch', path: 'articles/1', data: { price: 12 } }],
  [['--update'], { op: 'delete', path: 'articles/1' }],
  [['--update'], { op: 'set', path: 'articles/3', data: MUG }],
  [[], { op: 'patch', path: 'articles/1', data: { note: 'new' } }],
  [[], { op: 'set', path: 'articles/3', data: MUG }],
] as const)('an import with %j stops after %j during its question', async (flags, write) => {
  const { state, command, held } = await shop()
  let before
  const { code, stderr } = await runAnswering('yes', command(UNDATED, ...flags), async () => {
    await state.batch([write])
    before = await held()
  })
  expect([code, await held()]).toEqual([1, before])
  expect(stderr).toContain(`'${write.path}' changed during the import`)
})

test('constant sales during an update are kept, and do not stop it', async () => {
  const { state, command, held } = await shop()
  let { left } = LAMP
  beforeBatches(state, () => state.add('articles/1', { left: -1 }).then(() => left--))
  const { stderr } = await runAnswering('yes', command(UNDATED, '--update'))
  expect(stderr).not.toContain('overwritten ')
  expect(await held()).toEqual([{ ...LAMP, price: 9, left }, MUG, { price: 7 }])
})

test('with --yes, an import warns of a simultaneous write, and stops for a table with times', async () => {
  const { url, state, command, held } = await shop()
  const table = await editedExport(url, 'a.csv')
  let name = 'Pot'
  beforeBatches(state, () => state.patch('articles/2', { name }))
  const { code } = await run(command(table, '--update', '--yes'))
  expect([code, await held()]).toEqual([1, [LAMP, { ...MUG, name }]])
  name = 'Jug'
  const { stderr } = await run(command('id,name\n2,Cup\n', '--update', '--yes'))
  expect(stderr).toContain("'articles/2' changed during the import")
  expect(await held()).toEqual([LAMP, { ...MUG, name: 'Cup' }])
})

test('a stocktake by a dotted heading is refused, unless the entries have a field of that very name', async () => {
  const { state, command, held } = await shop()
  await state.add('articles/1', { sizes: { m: -1 } })
  const table = (rows: string, ...flags: string[]) =>
    run(command(`id,sizes.m\n${rows}\n`, '--update', '--number', 'sizes.m', ...flags))
  const stocktake = ['--stocktake', 'sizes.m']
  await table('2,5')
  for (const rows of ['1,9', '1,9\n2,9', '3,9'])
    expect((await table(rows, ...stocktake)).stderr).toContain('{"sizes":{"m":9}}')
  await table('2,6', ...stocktake)
  await run(command('[{"id":1,"sizes":{"m":9}}]', '--update', ...stocktake))
  expect(await held()).toEqual([
    { ...LAMP, sizes: { m: 9, l: 4 } },
    { ...MUG, 'sizes.m': 6 },
  ])
})
