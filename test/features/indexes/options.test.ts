import { expect, test } from 'vitest'
import { resolveOptions } from '../../../src/assembly/options.ts'

test.each([
  [
    ['a/*=x,y', 'a/*=z'],
    ['x', 'y', 'z'],
  ],
  [{ 'a/*': 'x' }, ['x']],
])('the fields %j add up by glob', (given, fields) => {
  const options = resolveOptions({ memory: true, index: given, unique: given })
  expect(options).toMatchObject({ index: { 'a/*': fields }, unique: { 'a/*': fields } })
})
