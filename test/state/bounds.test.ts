import { expect, test } from 'vitest'
import { differenceOf } from '../../src/state/live/difference.ts'
import { applyOperations } from '../../src/state/writes/operations.ts'

const patched = (data: string, operations: object[]) =>
  applyOperations(data, JSON.stringify(operations), 100)

test('a JSON Patch that moves the root to itself changes nothing', () => {
  expect(patched('{"a":1,"b":2}', [{ op: 'move', from: '', path: '' }])).toBe('{"a":1,"b":2}')
})

test('a patch is refused once its work is four times the largest entry', () => {
  const tests = (length: number) =>
    Array.from({ length }, () => ({ op: 'test', path: '', value: 1 }))
  expect(patched('1.0', tests(12))).toBe('1.0')
  expect(() => patched('1.0', tests(13))).toThrow(
    expect.objectContaining({ code: 'SKERRY_DATA_TOO_LARGE' }) as Error,
  )
})

test('up to 20,000 changed fields are compared', () => {
  const object = (length: number, value: number) =>
    `{${Array.from({ length }, (_, n) => `"${n}":${value}`).join()}}`
  expect(differenceOf(object(20_000, 1), object(20_000, 2))?.[1].size).toBe(20_000)
  expect(differenceOf(object(1, 1), object(20_001, 2))).toBeUndefined()
  expect(differenceOf(object(20_001, 1), object(1, 2))).toBeUndefined()
})
