import { expect, test, vi } from 'vitest'
import { skerryError } from '../../../src/core/errors.ts'
import { EVERYONE } from '../../../src/server/access/access.ts'
import { ran } from '../../cli/scripted.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { failure, runningNode } from '../../server/running.ts'
import { changes, entry, version } from './changes-scene.ts'

test('changes are filtered by path, node, user and start time, to the nanosecond', async () => {
  const node = await runningNode({ history: { '**': 5 } })
  for (const one of [
    entry('a/1', 10n, { by: 'ada' }),
    entry('a/1', 20n, { origin: 'tab', via: 'depot' }),
    entry('b', 30n, { by: 'bob' }),
  ])
    await node.store.merge([one], { peer: 'shop' })
  for (const [query, found] of [
    ['', [20, 10, 30]],
    ['key=a/*', [20, 10]],
    ['since=20', [20, 30]],
    ['since=21', [30]],
    ['origin=shop', [10, 30]],
    ['origin=depot', [20]],
    ['origin=shop&by=bob', [30]],
    ['after=2', [30]],
  ] as const)
    expect(
      (await changes(node, query)).changes.map(({ data }) => data),
      query,
    ).toEqual(found)
  const kept = (await changes(node)).changes.map(({ keptAt }) => typeof keptAt)
  expect(kept).toEqual(['undefined', 'number', 'undefined'])
})

test('changes leave out what the caller may not read, and what a static node does not serve', async () => {
  const permissions = [{ verbs: ['admin'] }, { verbs: ['read'], paths: ['a', 'b'] }]
  const node = await runningNode({
    tokenFile: await tokenFileOf({ ada: permissions }),
    static: true,
    open: ['a', 'c'],
  })
  await node.store.merge(
    ['a', 'b', 'c'].map((path) => entry(path, 2n)),
    { peer: 'shop' },
  )
  expect((await changes(node)).changes).toMatchObject([{ path: 'a' }])
})

test.each([
  ['key=a//b', 'PATH_INVALID'],
  ['key=a&key=b', 'RANGE_INVALID'],
  ['by=ada&by=bob', 'RANGE_INVALID'],
  ['origin=a&origin=b', 'RANGE_INVALID'],
])('changes with %s are refused', async (query, code) => {
  const answer = await fetch(`${(await runningNode()).url}/_skerry/changes?${query}`)
  expect(await failure(answer)).toEqual({ status: 400, code: `SKERRY_${code}` })
})
const at = (seconds: number) => `1970-01-01T00:00:0${seconds}.000Z`

test('history shows under a version the fields that changed in it, and names without control characters', async () => {
  const field = (name: string) => ({
    name,
    change: 'set',
    updated: 3e9,
    origin: 'shop',
    by: 'a\u001bb',
  })
  const versions = [
    { ...version, members: [field('x'), field('y')], data: 'x'.repeat(58) },
    {
      ...version,
      members: [field('x')],
      data: 'x'.repeat(59),
      by: 'ada',
      origin: 'tab',
      via: 'shop',
    },
  ]
  expect((await ran('history a', { versions })).lines.slice(1)).toEqual([
    `v | current | ${at(2)} | - | "${'x'.repeat(58)}"`,
    `| set | ${at(3)} | a\\u001bb at shop | "y"`,
    `v | current | ${at(2)} | ada at shop | "${'x'.repeat(58)}…`,
    `| set | ${at(3)} | a\\u001bb at shop | "x"`,
  ])
})

test.each([
  ['2m', 120_000],
  ['2h', 7_200_000],
  ['2d', 172_800_000],
  ['2w', 1_209_600_000],
  ['9999w', Infinity],
])('history --since %s goes back %d ms, and no further than 1970', async (since, ms) => {
  const earliest = Math.max(0, Date.now() - ms)
  const { asked } = await ran(`history --since ${since}`, { changes: [] })
  const sinceMs = Number(BigInt(asked[0]!.split('since=')[1]!) / 1_000_000n)
  expect([sinceMs >= earliest, sinceMs <= Math.max(0, Date.now() - ms)]).toEqual([true, true])
})

test('changes fail if the history of a path cannot be read, and leave nothing out silently', async () => {
  const node = await runningNode()
  await node.state.set('a', 1)
  vi.spyOn(node.state.text, 'history').mockRejectedValue(skerryError('STORE_BUSY'))
  expect(await changes(node)).toMatchObject({ code: 'SKERRY_STORE_BUSY' })
})

test('a merged entry is listed as a change of each writer of its fields', async () => {
  const node = await runningNode({ id: 'shop', merge: ['a'] })
  await node.state.set('a', { n: 0, m: 0 })
  for (const [name, data] of [
    ['ada', '{"n":1}'],
    ['bob', '{"m":1}'],
  ] as const) {
    const by = { ...EVERYONE, name, authenticated: true }
    await node.state.text.perform({ op: 'patch', form: 'merge', path: 'a', data, by })
  }
  const { changes: found } = await changes(node, 'by=ada')
  expect(found).toMatchObject([{ path: 'a', data: { n: 1, m: 1 } }])
  expect(found[0]!.members).toContainEqual(
    expect.objectContaining({ name: 'n', by: 'ada', updated: expect.any(Number) as number }),
  )
})

test('changes are refused while a delete by glob can not be finished', async () => {
  const node = await runningNode()
  vi.spyOn(node.store, 'settleDeletes').mockResolvedValueOnce(false)
  expect(await failure(await fetch(`${node.url}/_skerry/changes`))).toMatchObject({
    code: 'SKERRY_WRITE_FAILED',
  })
})
