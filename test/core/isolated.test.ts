import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { copyOf, isolated } from '../../src/core/isolated.ts'

const entry = (index: number, data: unknown) => ({ path: `a/${index}`, created: 1n, data })
type Listed = ReturnType<typeof entry>

function watchOf<V>(value: V) {
  const source = { value, live: true, failure: undefined, ended: false, subscribe: () => () => {} }
  const own = isolated(source)
  return { source, read: () => own.value as V }
}

test.each([5, 1005])(
  'a list of %i follows inserts, deletes, changes and moves, though the app reverses and empties it',
  async (length) => {
    const step = fc.tuple(fc.nat(), fc.nat(), fc.constantFrom('add', 'delete', 'change', 'move'))
    const property = fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
      const { source, read } = watchOf(Array.from({ length }, (_, n) => entry(n, { n })))
      for (const [n, [from, to, op]] of steps.entries()) {
        const copies = new Map(source.value.map((each, at) => [each, read()[at]]))
        read().reverse().splice(1)
        const list = [...source.value]
        const [taken] = list.splice(from % (list.length || 1), op === 'add' ? 0 : 1)
        if (op === 'add') list.splice(to % (list.length + 1), 0, entry(length + n, n))
        else if (taken && op !== 'delete')
          list.splice(to % (list.length + 1), 0, op === 'move' ? taken : { ...taken, data: n })
        source.value = list
        const text = (entries: Listed[]) =>
          JSON.stringify(entries.map(({ path, data }) => [path, data]))
        expect(text(read())).toBe(text(list))
        expect(list.filter((each, at) => (copies.get(each) ?? read()[at]) !== read()[at])).toEqual(
          [],
        )
      }
    })
    await fc.assert(property, { numRuns: 30 })
  },
)

test('an edit by the app is gone with the next value, and untouched parts stay the same objects', () => {
  const data = { tags: ['b', 'a'], size: { cm: 1 } }
  const { source, read } = watchOf([entry(1, data), entry(2, 2)])
  const first = read()[0]!.data as typeof data
  first.tags.sort()
  source.value = [source.value[0]!, entry(2, 3)]
  expect(read()[0]!.data).toEqual({ tags: ['b', 'a'], size: { cm: 1 } })
  expect((read()[0]!.data as typeof data).size).toBe(first.size)
})

test('a changed entry is a new object, even if the app has made the same change in its copy', () => {
  const { source, read } = watchOf(entry(1, 1))
  const before = Object.assign(read(), { data: 2 })
  source.value = entry(1, 2)
  expect(read()).not.toBe(before)
})

test('a field named __proto__ is copied as data', () => {
  const text = '{"__proto__":{"a":1}}'
  expect(JSON.stringify(copyOf(JSON.parse(text), {}))).toBe(text)
})
