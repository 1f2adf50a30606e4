import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { runAnswering } from '../../cli/answering.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'

const LAMP = { id: 1, name: 'Lamp', price: 10, left: 9, sizes: { m: 3, l: 4 } }
const MUG = { id: 2, name: 'Mug', price: 4, left: 30, hidden: false }

/** Two articles. One lamp was sold, so `left` is a count there. */
async function shop(options: ServerOptions = {}) {
  const { url, state, store } = await runningNode(options)
  await state.set('articles/1', { ...LAMP, left: 10 })
  await state.set('articles/2', MUG)
  await state.add('articles/1', { left: -1 })
  const file = `${scratchDir()}/articles`
  const command = (text: string, ...flags: string[]) => {
    writeFileSync(file, text)
    return ['import', file, '--into', 'articles/*', '--url', url, ...flags]
  }
  const held = async () =>
    (await state.list('articles/*', { orderBy: '$path' })).map(({ data }) => data)
  return { url, state, store, command, held }
}

const PRICES = 'id,price\n1,12\n2,4\n3,7\n'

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

test('an exported table that is corrected in one cell sets no count back', async () => {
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

test('a stocktake sets its column, also where the number is the same, but for empty cells', async () => {
  const { state, store, command, held } = await shop()
  const sale = {
    kind: 'add',
    path: 'articles/1',
    data: '{"left":-1}',
    stamp: store.nextStamp!(),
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
    stamp: store.nextStamp!(),
  } as const
  await run(command('[{"id":2,"left":30}]', '--update', '--stocktake', 'left'))
  await state.text.deliver('c'.repeat(32), [sale])
  expect(await held()).toEqual([LAMP, MUG])
})

test.each([
  [PRICES, ['--update'], '"price" of \'articles/1\' would become a text; say --number price'],
  ['id,hidden\n2,true\n', ['--update'], 'say --boolean hidden'],
  ['id,hidden\n2,perhaps\n', ['--boolean', 'hidden'], "'perhaps' in 'hidden' is no truth value"],
  [PRICES, ['--update', '--stocktake', 'stock'], 'no record has this member'],
  [PRICES, ['--stocktake', 'price'], 'it goes with --update'],
])('%j with %j is refused, and writes nothing', async (text, flags, why) => {
  const { command, held } = await shop()
  expect((await run(command(text, ...flags))).stderr).toContain(why)
  expect(await held()).toEqual([LAMP, MUG])
})

test('truth values are read by a flag or a type', async () => {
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

test('an import that replaces says what it takes away, and asks on a terminal', async () => {
  const { command, held } = await shop()
  const args = command(PRICES, '--number', 'price')
  for (const { stderr } of [await run([...args, '--dry-run']), await runAnswering('', args)]) {
    expect(stderr).toContain('adds 1 entry, changes 2 and leaves 0')
    expect(stderr).toContain(
      'removes the members "name" in 2 entries, "left" in 2 entries, "sizes" in 1 entry',
    )
    expect(stderr).toContain('sets back the count "left" in 1 entry')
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
  const { stderr } = await run(args)
  expect(stderr).toContain('it is not known what the import replaces')
  expect([stderr.includes('"name"'), (await held()).length]).toEqual([false, 3])
})

test('an update of many entries with counts is split into batches that the node takes', async () => {
  const { state, command } = await shop()
  const wide = Object.fromEntries(Array.from({ length: 900 }, (_, n) => [`m${n}`, n]))
  const ids = Array.from({ length: 30 }, (_, n) => `w${n}`)
  await state.batch(ids.map((id) => ({ op: 'set', path: `articles/${id}`, data: wide })))
  await Promise.all(ids.map((id) => state.add(`articles/${id}`, { left: 1 })))
  await run(command(JSON.stringify(ids.map((id) => ({ id, price: 1 }))), '--update'))
  expect((await state.count('articles/*', { where: { price: 1, left: 1 } })).count).toBe(30)
})
