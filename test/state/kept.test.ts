import { expect, test, vi } from 'vitest'
import { HashTree, type Packed } from '../../src/core/hash-tree.ts'
import type { Filter } from '../../src/state/rules/filters.ts'
import type { State } from '../../src/state/state.ts'
import { scene } from './scene.ts'

const DAY_MS = 86_400_000

/** Subscribes to `a/*`. Resolves once the node has sent the number of entries, or has ended the subscription. */
function keep(state: State) {
  return new Promise<{ outcome: string; close(): void }>((resolve) => {
    const settle = (outcome: string) => resolve({ outcome, close: () => subscription.close() })
    const subscription = state.keep('a/*', {
      bufferedBytes: 0,
      frame: ({ text }) => settle(`${(JSON.parse(text) as { data: number }).data} entries`),
      ended: settle,
    })
  })
}

/** Fetches everything as an empty device does, and checks the sums against the entries. */
async function fetchAll(state: State): Promise<Record<string, string | null>> {
  const [tree, entries, sums] = [new HashTree(), [] as Packed[], new Map<string, string>()]
  for (const open = ['']; open.length > 0;) {
    const branch = open.pop()!
    const [answer] = (await state.compare('a/*', [[branch, 0]]))!
    if (typeof answer === 'string') {
      sums.set(branch, answer)
      open.push(...[...'01234567'].map((digit) => branch + digit))
    } else entries.push(...answer!)
  }
  for (const [path, created, updated, data] of entries)
    tree.set(path, { path, created: BigInt(created), updated: BigInt(updated), data })
  for (const [branch, text] of sums) expect(tree.sums(branch).join(' ')).toBe(text)
  return Object.fromEntries(entries.map(([path, , , data]) => [path, data]))
}

test('a synced glob may be far larger than the memory for watches', async () => {
  const { state } = await scene({ maxWatchedCharacters: 10_000 })
  const text = JSON.stringify('x'.repeat(5000))
  const paths = Array.from({ length: 100 }, (_, n) => `a/${n}`)
  for (const path of paths) await state.set(path, text)
  expect((await keep(state)).outcome).toBe('100 entries')
  expect(await fetchAll(state)).toEqual(Object.fromEntries(paths.map((path) => [path, text])))
})

test('the hash tree of a synced glob follows changes while no device is connected, and is dropped after a week', async () => {
  const { state, store, fill, pass } = await scene()
  await fill(2)
  const visit = vi.spyOn(store, 'visit')
  ;(await keep(state)).close()
  await state.set('a/0', '"new"')
  await state.delete('a/1')
  await pass(3 * DAY_MS)
  const again = await keep(state)
  expect([await fetchAll(state), visit.mock.calls.length]).toEqual([{ 'a/0': '"new"' }, 1])
  again.close()
  await pass(7 * DAY_MS)
  expect(state.watched).toBe(0)
})

test('closed watches do not evict the hash tree of a synced glob', async () => {
  const { state } = await scene()
  ;(await keep(state)).close()
  for (let n = 0; n < 100; n++)
    state.watch(`b/${n}`, { bufferedBytes: 0, frame() {}, ended() {} }).close()
  expect(await state.compare('a/*', [['', 0]])).toEqual([[]])
})

test('a beforeRead filter can refuse a device that returns, as it can a watch', async () => {
  let isOpen = true
  const beforeRead = () => {
    if (!isOpen) throw new Error('closed')
  }
  const { state, fill, pass } = await scene({ filters: { 'a/*': { beforeRead } } })
  await fill(2)
  const kept = await keep(state)
  kept.close()
  isOpen = false
  await pass(30_000)
  expect([kept.outcome, (await keep(state)).outcome]).toEqual(['2 entries', 'failed'])
})

const hide = ({ path }: { path: string }) => path !== 'a/1'
const redact = <Entry>(entry: Entry) => ({ ...entry, data: 'x'.repeat(50_000) })

test.each<[string, Filter]>([
  ['read', { read: (_, entry) => (hide(entry) ? redact(entry) : undefined) }],
  ['readList', { readList: (_, entries) => entries.filter(hide).map(redact) }],
])('hashes and entries are those that a %s filter shows', async (_, filter) => {
  const { state, fill, pass } = await scene({ filters: { 'a/*': filter } })
  await fill(5)
  const kept = await keep(state)
  const text = JSON.stringify('x'.repeat(50_000))
  expect(await fetchAll(state)).toEqual({ 'a/0': text, 'a/2': text, 'a/3': text, 'a/4': text })
  kept.close()
  await pass(30_000)
  expect(state.watched).toBe(0)
})

test('a glob that does not fit is reported until it fits, or until no device asks for it', async () => {
  const { state, fill, pass } = await scene({ maxWatchedCharacters: 1000 })
  const failure = [expect.objectContaining({ pattern: 'a/*', reason: 'large' })]
  await keep(state)
  await fill(100)
  expect(state.keptFailures).toEqual(failure)
  await pass(600_000)
  expect(state.keptFailures).toEqual([])
  expect([(await keep(state)).outcome, state.keptFailures]).toEqual(['large', failure])
  await state.delete('a/*')
  await pass()
  await keep(state)
  await pass()
  expect(state.keptFailures).toEqual([])
})
