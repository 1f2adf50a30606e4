import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../../src/client.ts'
import { hasDigit, wordsOf } from '../../../src/core/query/tokenizer.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { NOWHERE, tablet } from '../../client/offline/tablet.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { listening } from '../../released/stored.ts'
import { runningNode } from '../../server/running.ts'
import { names } from './shop.ts'

const search = { text: 'tea green', fields: ['name', 'notes'] }
const FLAGS = ['--search', 'tea grean', '--search-fields', 'name,notes', '--typos']

async function catalogue(options?: ServerOptions) {
  const node = await runningNode(options)
  await node.state.set('a/tea', { name: 'Green tea 250 g', code: 4006 })
  await node.state.set('a/steak', { name: 'Steak', notes: 'with green pepper' })
  await node.state.set('a/pot', { name: 'Teapot, green' })
  await node.state.set('a/coffee', { name: 'Filterkaffee Crème' })
  return node
}

test('the tables of words and digits agree with Unicode', () => {
  const units = Array.from({ length: 0xd800 }, (_, unit) => String.fromCharCode(unit))
  const letters = units.filter((unit) => /[\p{L}\p{N}\p{M}]/u.test(unit))
  expect(wordsOf(letters.join(''))).toHaveLength(1)
  expect(letters.filter(hasDigit)).toEqual(letters.filter((unit) => /\p{Nd}/u.test(unit)))
  expect(wordsOf('a_b–c€d❤️e🍵f、g')).toEqual(Array.from('abcdefg'))
})

test('a text without words filters nothing', async () => {
  const { state } = await catalogue({ textIndex: { 'a/*': search.fields } })
  expect(await state.list('a/*', { search: { ...search, text: ' - ' } })).toEqual(
    await state.list('a/*'),
  )
})

test('far into a long text, words are found but typos are not', async () => {
  const { state } = await runningNode({ textIndex: { 'a/*': search.fields } })
  await state.set('a/1', { notes: `green ${'x '.repeat(40_000)}pepper` })
  const found = (text: string) => state.list('a/*', { search: { ...search, text, typos: true } })
  expect(await found('grean pepper')).toHaveLength(1)
  expect(await found('green peppre')).toHaveLength(0)
})

test('invalid searches are refused, and doubtful fields get a hint', async () => {
  const { state } = await catalogue()
  const invalid = [
    ...[{ text: 5 }, { text: 'a'.repeat(257) }, { text: Array.from('abcdefghijklmnopq').join() }],
    ...[
      { fields: [] },
      { fields: 'name' },
      { fields: ['a..b'] },
      { fields: Array.from('abcdefghi') },
    ],
    ...[{ typos: 1 }, { fuzzy: true }],
  ].map((change) => ({ search: { ...search, ...change } }))
  const after = await state.get('a/tea')
  for (const options of [
    ...invalid,
    { search: 'tea' },
    { search: null },
    { search, after },
    { search, order: 'asc' },
  ])
    await expect(state.list('a/*', options as never)).rejects.toMatchObject({
      code: 'SKERRY_RANGE_INVALID',
    })
  const { hints } = await state.list('a/*', { search: { text: '4006', fields: ['nmae', 'code'] } })
  expect(hints!.join()).toMatch(/'nmae' is in none.*'code' holds numbers/)
})

test('REST confirms a search, and links to a next page only with orderBy', async () => {
  const { url } = await catalogue()
  const target = `${url}/a/*?search=tea+green&searchFields=name,notes&limit=2`
  const best = await fetch(target)
  expect(names(await best.json())).toBe('tea pot')
  expect([best.headers.get('skerry-search'), best.headers.get('link')]).toEqual(['applied', null])
  const link = (await fetch(`${target}&orderBy=name`)).headers.get('link')!
  expect(names(await (await fetch(new URL(/<(.*)>/.exec(link)![1]!, target))).json())).toBe('pot')
})

test('REST and the command refuse a search without fields', async () => {
  const { url } = await catalogue()
  for (const query of ['search=tea', 'search=tea&count']) {
    const answer = await fetch(`${url}/a/*?${query}`)
    expect([answer.status, await answer.text()]).toEqual([
      400,
      expect.stringContaining('searchFields'),
    ])
  }
  const { stdout, stderr } = await run(['list', 'a/*', '--url', url, '--search', 'tea'])
  expect([stdout, stderr]).toEqual(['', expect.stringContaining('--search-fields')])
})

test('a client takes undefined for typos', async () => {
  const client = connected((await catalogue()).url)
  const found = await client.list('a/*', { search: { ...search, typos: undefined } })
  expect(names(found)).toBe('tea pot steak')
})

test('a delete refuses a search', async () => {
  const { url, state } = await catalogue()
  expect((await fetch(`${url}/a/*?search=tea`, { method: 'DELETE' })).status).toBe(400)
  for (const writer of [state, connected(url), connected(url, { offline: true })])
    await expect(writer.delete('a/*', { search } as never)).rejects.toThrow('search')
  expect(await state.keys()).toHaveLength(4)
})

test('keep refuses a search', () => {
  const keep = [{ glob: 'a/*', search }]
  expect(() => connected(NOWHERE, { offline: true, keep })).toThrow('keep')
})

test('the commands list and count by a search', async () => {
  const given = ['a/*', '--url', (await catalogue()).url, ...FLAGS]
  const { stdout, stderr } = await run(['list', ...given])
  expect(stdout.match(/^\S+/gm)).toEqual(['a/tea', 'a/pot', 'a/steak'])
  expect(stderr).toContain('--text-index')
  expect((await run(['count', ...given])).stdout).toBe('3\n')
})

test('the dashboard ranks its results, ignores accents, and allows a typo after a tilde', async () => {
  const { url } = await catalogue()
  for (const api of ['browse', 'found']) {
    const found = async (filter: string) =>
      (await (await fetch(`${url}/?api=${api}&sort=rank&filter=${filter}`)).text()).match(/a\/\w+/g)
    expect(await found('green tea')).toEqual(['a/tea', 'a/pot', 'a/steak'])
    expect(await found('creme')).toEqual(['a/coffee'])
    expect([await found('peppre'), await found('peppre~')]).toEqual([null, ['a/steak']])
  }
  expect(await (await fetch(`${url}/?api=browse&filter=creme`)).json()).toMatchObject({
    entries: [{ spellings: ['crème'] }],
  })
})

test('the dashboard finds a word without its punctuation, but joins no name with its value', async () => {
  const { url, state } = await runningNode()
  await state.set('a/1', { name: 'Wi-Fi router' })
  const found = async (filter: string) =>
    (await fetch(`${url}/?api=browse&filter=${filter}`)).json()
  expect(await found('wifi')).toMatchObject({ entries: [{ spellings: ['wi-fi'] }] })
  expect(await found('namewi')).toMatchObject({ entries: [] })
})

test('text indexes of a node and a device give the hints of a scan, and the exact text first', async () => {
  const fields = ['name', 'nmae', 'code', 'rare']
  const [node, gone] = [await runningNode({ textIndex: { 'a/*': fields } }), await runningNode()]
  for (const { state } of [node, gone]) {
    await state.batch(
      Array.from({ length: 300 }, (_, code) => ({
        op: 'set',
        path: `a/${code}`,
        data: { name: 'Tea 12-40', code },
      })),
    )
    await state.set('a/exact', { name: 'Long hinge 40-12', rare: 'brass' })
  }
  const device = await tablet({ keep: ['a/*'] }).visit(gone)
  const { hints } = await gone.state.list('a/*', { search: { text: 'tea', fields } })
  expect(hints).toHaveLength(2)
  await gone.close()
  await untilOnline(device, false)
  for (const reader of [node.state, device]) {
    const list = (text: string, more = {}) =>
      reader.list('a/*', { search: { text, fields }, limit: 1, ...more })
    for (const text of ['tea', '299']) expect((await list(text)).hints).toEqual(hints)
    expect((await list('tea', { where: { activ: true } })).hints![0]).toContain(
      "'activ' is in none",
    )
    expect(names(await list('40-12'))).toBe('exact')
    await reader.set('a/new', { code: 'A1', nmae: 'Rope' })
    expect((await list('tea')).hints ?? []).toEqual([])
  }
})

test.for([
  ['0.9.0', 'this release'],
  ['this release', '0.9.0'],
  ['this release', 'this release'],
])('a device of %s gets full pages from a node of %s', async ([ofDevice, ofNode]) => {
  const options = { memory: true, port: 0, textIndex: { 'a/*': ['name'] } }
  const { createServer } = await releasedBuild('c1dcbf44')
  const { url, state } = await (ofNode === '0.9.0'
    ? listening(createServer(options))
    : runningNode(options))
  const articles = {
    plain: 'wifi',
    hyphen: 'Wi-Fi',
    inside: 'mywifi',
    short: '12-40',
    exact: 'Hinge 40-12',
  }
  for (const [id, name] of Object.entries(articles)) await state.set(`a/${id}`, { name })
  const library = ofDevice === 'this release' ? { connect } : await releasedClient('c1dcbf44')
  const device = library.connect(url, { offline: true, directory: scratchDir(), WebSocket })
  onTestFinished(async () => void (await device.close()))
  for (const [text, expected] of Object.entries({ wifi: 'plain hyphen', '40-12': 'exact short' })) {
    const query = { search: { text, fields: ['name'] }, limit: 2 }
    expect(names(await device.list('a/*', query))).toBe(expected)
    const watch = device.watch('a/*', query)
    await expect.poll(() => watch.complete && names(watch.value!)).toBe(expected)
  }
})
