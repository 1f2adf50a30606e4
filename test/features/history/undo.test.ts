import { expect, test } from 'vitest'
import { runAnswering } from '../../cli/answering.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'

const PATH = 'stock/lamp'
const FIRST = { price: 17.9, left: 100, note: null, size: { cm: 30, 'a/b': 1 } }

/** A lamp of which one was sold. */
async function shop() {
  const { url, state } = await runningNode({ history: { 'stock/*': 20 } })
  const { version: first } = await state.set(PATH, FIRST)
  const sell = (count: number) => state.add(PATH, { left: -count })
  await sell(1)
  const data = async () => (await state.get(PATH))?.data
  const command = (...flags: string[]) => ['history', PATH, ...flags, '--url', url]
  return { url, state, first, sell, data, command }
}

test.each([
  ['a mistyped price', 'patch', { price: 179 }],
  [
    'members that were added, removed and nested',
    'patch',
    { note: 1, price: null, size: { 'a/b': 2 }, fresh: [1] },
  ],
  ['a mistyped stocktake', 'patch', { left: 10.5 }],
  ['a whole write from a stale copy', 'set', { price: 1, left: 100 }],
] as const)(
  'an undo of %s keeps what happened since, also if it is repeated',
  async (_, op, change) => {
    const { state, sell, data, command } = await shop()
    const { version } = await state[op](PATH, change)
    await sell(4)
    await state.patch(PATH, { name: 'Lamp' })
    await sell(5)
    for (let times = 0; times < 2; times++) {
      expect(await run(command('--undo', version))).toMatchObject({
        code: 0,
        stdout: `${PATH}\n`,
        stderr:
          times === 0 && 'price' in change
            ? (expect.stringMatching(/"price".*skerry revert/) as string)
            : '',
      })
      expect(await data()).toEqual({ ...FIRST, name: 'Lamp', left: 90 })
    }
  },
)

test.each([600, 3000])(
  'an undo reverts %i changed fields, and keeps a later addition',
  async (length) => {
    const { state, sell, data } = await shop()
    const prices = (cents: number) =>
      Object.fromEntries(Array.from({ length }, (_, n) => [`a${n}`, cents]))
    await state.set(PATH, { left: 9, prices: prices(1) })
    const { version } = await state.set(PATH, { left: 9, prices: prices(2) })
    await sell(1)
    await state.undo(PATH, version)
    expect(await data()).toEqual({ left: 8, prices: prices(1) })
  },
)

test('a counter reset that two users undo is undone once', async () => {
  const { state, data } = await shop()
  const { version } = await state.patch(PATH, { left: 10 })
  for (const name of ['ada', 'bob']) {
    const by = { name, authenticated: true, may: () => true }
    await state.text.revert({ how: 'undo', path: PATH, version, by })
  }
  expect(await data()).toEqual({ ...FIRST, left: 99 })
})

test('an undo brings back a deleted entry, and a value that is not an object', async () => {
  const { state, data } = await shop()
  await state.delete(PATH)
  await state.undo(PATH, (await state.history(PATH)).versions[0]!.version)
  expect(await data()).toEqual({ ...FIRST, left: 99 })
  await state.undo(PATH, (await state.set(PATH, 'text')).version)
  expect(await data()).toEqual({ ...FIRST, left: 99 })
})

test('an undo that would destroy something else is refused, with the reason', async () => {
  const { state, first, sell, data } = await shop()
  const { version: typo } = await state.patch(PATH, { price: 179, name: 'x' })
  await state.patch(PATH, { price: 19 })
  const { version: sale } = await sell(1)
  const before = await data()
  await expect(state.undo(PATH, typo)).rejects.toThrow(/price changed again.*skerry revert/)
  await expect(state.undo(PATH, sale)).rejects.toThrow('only added to counters')
  await expect(state.undo(PATH, first)).rejects.toThrow('it created the entry')
  await expect(state.undo(PATH, '0'.repeat(24))).rejects.toMatchObject({
    code: 'SKERRY_VERSION_UNKNOWN',
  })
  await state.clearHistory(PATH)
  await expect(state.undo(PATH, sale)).rejects.toThrow('is not kept')
  expect(await data()).toEqual(before)
})

test('a restore lists the counters that it rolls back, and asks first on a terminal', async () => {
  const { first, sell, data, command } = await shop()
  const refused = await runAnswering('', command('--restore', first))
  expect(refused.stderr).toMatch(/sets back the count "left".*--undo.*SKERRY_NOT_CONFIRMED/)
  expect([refused.code, await data()]).toEqual([1, { ...FIRST, left: 99 }])
  expect((await runAnswering('y', command('--restore', first))).code).toBe(0)
  expect(await data()).toEqual(FIRST)
  expect(await runAnswering('n', command('--restore', first))).toMatchObject({
    code: 0,
    stderr: '',
  })
  await sell(1)
  expect((await runAnswering('n', command('--restore', first, '--yes'))).stderr).toContain(
    'has set back the count "left"',
  )
  expect(await data()).toEqual(FIRST)
})

test('an undo of a peer’s full overwrite is refused if it could erase additions that this node never saw', async () => {
  const north = await runningNode({ id: 'north' })
  const { state, store } = await runningNode({ history: { 'stock/*': 20 } })
  const carry = async () => store.merge([(await north.store.newest(PATH))!], { peer: 'north' })
  await north.state.set(PATH, { price: 17, left: 100 })
  await north.state.add(PATH, { left: -1 })
  await carry()
  const undoTypo = async (left: number) => {
    await north.state.set(PATH, { price: 179, left })
    await carry()
    return state.undo(PATH, (await state.history(PATH)).versions[0]!.version)
  }
  await north.state.add(PATH, { left: -5 })
  await expect(undoTypo(94)).rejects.toThrow("may have added to 'left'")
  expect((await state.get(PATH))?.data).toEqual({ price: 179, left: 94 })

  await north.state.patch(PATH, { price: 17 })
  await north.state.add(PATH, { left: -1 })
  await carry()
  await undoTypo(93)
  expect((await state.get(PATH))?.data).toEqual({ price: 17, left: 93 })
})
