import { expect, test } from 'vitest'
import { Copy } from '../../src/core/copy.ts'
import { fieldsIn } from '../../src/core/json.ts'
import type { StateEntry } from '../../src/core/value.ts'

const entry = (index: string, data: unknown): string =>
  JSON.stringify({ path: `box/${index}`, index, created: 7, updated: 0, data })

function held(...entries: string[]): Copy {
  const copy = new Copy('box/*')
  copy.take(fieldsIn(`{"snapshot":true,"version":"1","data":[${entries.join(',')}]}`))
  return copy
}

function patch(copy: Copy, ...operations: object[]): readonly StateEntry[] {
  const data = JSON.stringify(operations)
  copy.take(fieldsIn(`{"snapshot":false,"version":"2","previous":"1","data":${data}}`))
  return copy.held!.value as readonly StateEntry[]
}

test('a patch changes what it names, exactly, and shares the rest with the value before', () => {
  const copy = held(entry('b', { 'a/b': { '~': 1, old: 2 }, list: [1] }), entry('a', 1))
  const before = copy.held!.value as readonly StateEntry<{ list: unknown }>[]
  const after = patch(
    copy,
    { op: 'add', path: '/2', value: JSON.parse(entry('c', 'new')) as unknown },
    { op: 'replace', path: '/0/data/a~1b/~0', value: 3 },
    { op: 'add', path: '/0/data/a~1b/fresh', value: null },
    { op: 'remove', path: '/0/data/a~1b/old' },
    { op: 'replace', path: '/0/updated', value: 9 },
  ) as typeof before
  expect(after.map(({ path }) => path)).toEqual(['box/b', 'box/a', 'box/c'])
  expect(after[0]).toMatchObject({ created: 7n, updated: 9n })
  expect(after[0]!.data).toEqual({ 'a/b': { '~': 3, fresh: null }, list: [1] })
  expect(after[0]!.data.list).toBe(before[0]!.data.list)
  expect(after[1]).toBe(before[1])
  expect(before[0]!.data).toEqual({ 'a/b': { '~': 1, old: 2 }, list: [1] })
  const [only] = patch(held(entry('a', 1), entry('b', 2)), { op: 'remove', path: '/0' })
  expect(only!.path).toBe('box/b')
})

test('a patch that does not fit changes nothing', () => {
  const misfits = [
    { op: 'remove', path: '/1' },
    { op: 'replace', path: '/0/data/b', value: 1 },
    { op: 'add', path: '/2', value: JSON.parse(entry('c', 1)) as unknown },
    { op: 'add', path: '/-1', value: JSON.parse(entry('c', 1)) as unknown },
    { op: 'add', path: '/0/data/b/c', value: 1 },
    { op: 'add', path: '/0/data/__proto__', value: { polluted: true } },
  ]
  for (const misfit of misfits) {
    const copy = held(entry('a', { a: 1 }))
    const before = copy.held
    expect(() => patch(copy, { op: 'replace', path: '/0/data/a', value: 2 }, misfit)).toThrow(
      'does not fit',
    )
    expect(copy.held).toBe(before)
  }
})

test('a patch may replace a watched entry as a whole, with its exact times', () => {
  const copy = new Copy('box/a', { version: '1', value: null })
  const value = JSON.parse(entry('a', 1)) as unknown
  expect(patch(copy, { op: 'replace', path: '', value })).toMatchObject({ created: 7n, data: 1 })
})
