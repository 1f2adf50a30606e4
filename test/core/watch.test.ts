import { expect, test, vi } from 'vitest'
import { sharedValue } from '../../src/core/copy.ts'
import { Watch } from '../../src/core/watch.ts'

function watched() {
  const listeners = new Set<() => void>()
  const source = {
    ...{ value: undefined as unknown, live: true, ended: false },
    failure: undefined as Error | undefined,
    subscribe(listener: () => void) {
      listeners.add(listener)
      return () => void listeners.delete(listener)
    },
  }
  const closed = vi.fn()
  const change = (changes: Partial<typeof source>) => {
    Object.assign(source, changes)
    for (const listener of listeners) listener()
  }
  return { watch: new Watch(source, closed), listeners, closed, change }
}

test('a listener gets each value once, again after a failure, and nothing while it is unknown', () => {
  const { watch, change } = watched()
  const [seen, failure] = [[] as unknown[], new Error('away')]
  const note = (each: unknown) => seen.push(each)
  const stop = watch.subscribe(note, note)
  for (const changes of [
    { value: 1 },
    { live: false },
    { failure },
    { failure: undefined },
    { value: undefined },
  ])
    change(changes)
  stop()
  change({ value: 2 })
  expect(seen).toEqual([1, failure, 1])
})

test('closing a watch ends a waiting loop, and removes all listeners', async () => {
  const { watch, listeners, closed } = watched()
  watch.listen(vi.fn())
  const next = watch[Symbol.asyncIterator]().next()
  watch.close()
  expect([await next, listeners.size, closed.mock.calls.length]).toEqual([{ done: true }, 0, 1])
})

test('a snapshot reuses the entries and parts that are unchanged, wherever they have moved', () => {
  const entry = (path: string, n = 1) => ({
    path,
    index: path,
    created: 1n,
    updated: 0n,
    data: { n, list: [1] },
  })
  const before = [entry('a'), entry('b')]
  expect(sharedValue(before, [entry('a'), entry('b')])).toBe(before)
  expect(sharedValue(before, [entry('a')])).toEqual([entry('a')])
  const [b, a] = sharedValue(before, [entry('b'), entry('a', 2)]) as typeof before
  expect([b === before[1], a!.data.list === before[0]!.data.list, a]).toEqual([
    true,
    true,
    entry('a', 2),
  ])
})
