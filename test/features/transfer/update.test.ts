import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { runAnswering } from '../../cli/answering.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { LAMP, MUG, shop, PRICES, editedExport, beforeBatches } from './updated-shop.ts'

test('an exported table that is corrected in one cell rolls back no counter', async () => {
  const { url, state, command, held } = await shop()
  const table = `${scratchDir()}/articles.csv`
  await run(['export', table, '--key', 'articles/*', '--url', url])
  await state.add('articles/1', { left: -5, sizes: { m: -1 } })
  // The mug shows no addition, but its column does.
  await state.patch('articles/2', { left: 25, sizes: { s: 1 } })
  const { stderr } = await run(
    command(readFileSync(table, 'utf8').replace('Mug', 'Cup'), '--update'),
  )
  expect(stderr).toContain('leaves alone the counts "left" in 2 entries, "sizes.m" in 1 entry')
  expect(await held()).toEqual([
    { ...LAMP, left: 4, sizes: { m: 2, l: 4 } },
    { ...MUG, name: 'Cup', left: 25, sizes: { s: 1 } },
  ])
})

test.each([[['--update']], [[]]])(
  'an import with %j asks before it passes over a damaged cell',
  async (flags) => {
    const { state, command, held } = await shop()
    await state.set('articles/3', { id: '3', zip: '01067', name: 'Pen' })
    const args = command('id,zip,name\n3,1067,Biro\n', ...flags)
    const { code, stderr } = await run(args)
    expect(stderr).toMatch(/keeps the stored value "zip".*--yes/s)
    expect(code).toBe(1)
    expect((await held())[2]).toMatchObject({ zip: '01067', name: 'Pen' })
    await run([...args, '--yes'])
    expect((await held())[2]).toMatchObject({ zip: '01067', name: 'Biro' })
  },
)

test('an invalid file or flag is refused, and writes nothing', async () => {
  const { command, held } = await shop()
  for (const [text, flags, why] of [
    [PRICES, ['--update'], '"price" of \'articles/1\' would become a text; say --number price'],
    ['id,hidden\n2,true\n', ['--update'], 'say --boolean hidden'],
    ['id,hidden\n2,perhaps\n', ['--boolean', 'hidden'], "'perhaps' in 'hidden' is not a boolean"],
    [PRICES, ['--update', '--stocktake', 'stock'], 'no record has this field'],
    ['sku,name\n1,Pot\n', ['--update'], 'name the column by --id'],
    ['id,name\n4.00638E+12,Pot\n', ['--update'], 'a spreadsheet has rounded the id'],
    ['id,Name,name\n1,Pot,Pan\n', ['--update'], '"Name" would be a new field beside "name"'],
    [PRICES, ['--stocktake', 'price'], 'it needs --update'],
  ] as const) {
    expect((await run(command(text, ...flags))).stderr, why).toContain(why)
    expect(await held(), why).toEqual([LAMP, MUG])
  }
})

test('an import that replaces reports what it removes, and asks on a terminal', async () => {
  const { command, held } = await shop()
  const args = command(PRICES, '--number', 'price')
  for (const { stderr } of [await run([...args, '--dry-run']), await runAnswering('', args)]) {
    expect(stderr).toContain('adds 1 entry, changes 2 and leaves 0')
    expect(stderr).toContain(
      'removes the fields "name" in 2 entries, "left" in 2 entries, "sizes" in 1 entry',
    )
    expect(stderr).toContain('sets back the counter "left" in 1 entry')
  }
  expect(await held()).toEqual([LAMP, MUG])
  expect((await runAnswering('yes', args)).code).toBe(0)
  expect((await held())[0]).toEqual({ id: '1', price: 12 })
  expect(await runAnswering('no', args)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('changes 0 and leaves 3') as string,
  })
})

test('a token that may not read learns nothing, and can only replace', async () => {
  const { command, held } = await shop({
    tokenFile: await tokenFileOf({ blind: [{ verbs: ['write'] }] }),
  })
  const args = command(PRICES, '--number', 'price', '--token', 'blind-0123456789abcdef')
  expect((await run([...args, '--update'])).stderr).toContain('SKERRY_FORBIDDEN')
  const { stderr } = await run([...args, '--yes'])
  expect(stderr).toContain('it is not known what the import replaces')
  expect([stderr.includes('"name"'), (await held()).length]).toEqual([false, 3])
})

test('without --update, a table with times asks before it undoes later work', async () => {
  const { url, state, command, held } = await shop()
  const args = command(await editedExport(url, 'a.csv'))
  await state.patch('articles/1', { price: 12 })
  await state.delete('articles/2')
  expect((await runAnswering('no', args)).stderr).toContain(
    `"price" of 'articles/1' was written, 'articles/2' has no entry now`,
  )
  expect(await held()).toEqual([{ ...LAMP, price: 12 }])
  await runAnswering('yes', args)
  expect(await held()).toEqual([LAMP, { ...MUG, name: 'Cup' }])
})

test('a stocktake asks before it drops the sales since its export', async () => {
  const { url, state, command, held } = await shop()
  const table = (await editedExport(url, 'a.csv')).replace(',30,', ',28,')
  const args = command(table, '--update', '--stocktake', 'left')
  expect((await run([...args, '--dry-run'])).stderr).not.toContain('since the export')
  await state.add('articles/1', { left: -1 })
  expect((await runAnswering('no', args)).stderr).toContain('"left" in 1 entry changed since')
  expect(await held()).toEqual([{ ...LAMP, left: 8 }, MUG])
})

test('a field that a read filter hides is protected, but only an admin gets its checksum', async () => {
  const { url, state, command } = await shop({
    filters: { 'articles/*': { read: () => ({ data: { id: 2 } }) } },
    tokenFile: await tokenFileOf({
      admin: [{ verbs: ['admin', 'read', 'write'] }],
      clerk: [{ verbs: ['read', 'write'] }],
    }),
  })
  const admin = ['--token', 'admin-0123456789abcdef']
  const table = await editedExport(url, 'a.csv', ...admin)
  await state.patch('articles/2', { price: 5 })
  expect((await run(command(table, '--update', ...admin))).stderr).toContain(
    `Conflicts: "price" of 'articles/2' was written`,
  )
  const response = await fetch(`${url}/_skerry/compare`, {
    method: 'POST',
    headers: { authorization: 'Bearer clerk-0123456789abcdef' },
    body: JSON.stringify([{ op: 'set', path: 'articles/2', data: MUG }]),
  })
  expect(response.status).toBe(200)
  expect(await response.text()).not.toContain('checksum')
  const clerk = ['--token', 'clerk-0123456789abcdef']
  for (const flags of [['--update'], []])
    expect((await run(command(table, ...flags, '--dry-run', ...clerk))).stderr).toContain(
      "under a read filter, the check needs the permission 'admin'",
    )
  const warning = 'fields that a read filter hides'
  expect((await run(command(table, '--dry-run', ...admin))).stderr).not.toContain(warning)
  for (const token of [admin, clerk])
    expect((await runAnswering('no', command('[{"id":2}]', ...token))).stderr).toMatch(
      new RegExp(`${warning}.*NOT_CONFIRMED`, 's'),
    )
  for (const token of [admin, clerk])
    expect(
      (await runAnswering('no', command('[{"id":2,"price":6}]', '--update', ...token))).stderr,
    ).toMatch(/may overwrite the field "price".*NOT_CONFIRMED/s)
  const harmless = command('[{"id":2,"price":5,"note":"new"}]', '--update', ...admin)
  expect((await runAnswering('no', harmless)).code).toBe(0)
  expect((await runAnswering('yes', command('[{"id":2,"name":"Cup"}]', ...clerk))).code).toBe(0)
  const stored = await state.text.parts.store.read('articles/2')
  expect(JSON.parse(stored!.data!)).toMatchObject({ name: 'Cup', price: 5 })
})

test('among constant sales, an edit before any attempt stops an update', async () => {
  const { url, state, command, held } = await shop()
  const [lamp, mug] = (await editedExport(url, 'a.csv')).match(/at \S+Z \w+/g)!
  let attemptsLeft = 0
  beforeBatches(state, async () => {
    await state.add('articles/2', { left: -1 })
    if (--attemptsLeft === 0) await state.patch('articles/1', { price: 12 })
  })
  // The new field of the mug can't be tested, so the batch needs all attempts.
  const table = `$path,price:number,note,$updated\narticles/1,9,,${lamp}\narticles/2,4,new,${mug}\n`
  for (const attempt of [2, 3, 4]) {
    attemptsLeft = attempt
    const { code } = await run(command(table, '--update', '--yes'))
    expect([code, await held()]).toMatchObject([1, [{ price: 12 }, {}]])
    await state.patch('articles/1', { price: 10 })
  }
  const { stderr } = await run(command(table, '--update', '--yes'))
  expect(stderr).toContain("may have overwritten a simultaneous edit of 'articles/2'\n")
  expect(await held()).toMatchObject([{ price: 9 }, { note: 'new' }])
})

test('a stocktake by a heading with a dot is refused only if an entry has that nested field', async () => {
  const { state, command } = await shop()
  const count = (heading: string, id: number) =>
    run(command(`id,${heading}\n${id},5\n`, '--update', '--stocktake', heading))
  for (const [heading, id] of [
    ['Qty.', 9],
    ['Qty.', 1],
    ['sizes.xl', 1],
  ] as const) {
    expect(await count(heading, id)).toMatchObject({ code: 0 })
    expect((await state.get(`articles/${id}`))?.data).toMatchObject({ [heading]: 5 })
  }
  expect((await count('sizes.l', 1)).stderr).toContain('{"sizes":{"l":9}}')
})

test.each([
  [{ $oid: '65a000000000000000000001' }, '65a000000000000000000001'],
  [{ $numberLong: '9007199254740993' }, '9007199254740993'],
  [
    { $binary: { base64: 'ABEiM0RVZneImaq7zN3u/w==', subType: '04' } },
    '00112233-4455-6677-8899-aabbccddeeff',
  ],
])('a record of mongoexport with the _id %j is imported and updated under it', async (_id, id) => {
  const { state, command } = await shop()
  await run(command(`${JSON.stringify({ _id, name: 'Pot' })}\n`, '--id', '_id'))
  await run(command(JSON.stringify([{ _id, price: 3 }]), '--id', '_id', '--update'))
  expect((await state.get(`articles/${id}`))?.data).toEqual({ _id, name: 'Pot', price: 3 })
  const compound = JSON.stringify([{ _id: { ..._id, shop: 'north' } }])
  expect((await run(command(compound, '--id', '_id'))).stderr).toContain(
    'neither text nor a number',
  )
})
