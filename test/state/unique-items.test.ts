import { beforeAll, expect, test } from 'vitest'
import { loadValidators, Schema } from '../../src/state/rules/schema.ts'
import { findFault } from './scene.ts'

beforeAll(loadValidators)

test.each([
  ['[1,2,"1",null,false,0,""]', true],
  ['[{"a":1},{"a":2},{"b":1},[],{}]', true],
  ['[1,1.0]', false],
  ['["a","\\u0061"]', false],
  ['[{"a":1,"b":{"c":1,"d":2}},{"b":{"d":2,"c":1},"a":1}]', false],
  ['[[1,2],[2,1]]', true],
])('a schema with uniqueItems finds that the elements of %s differ: %s', (data, isUnique) => {
  for (const $schema of [undefined, 'http://json-schema.org/draft-07/schema#']) {
    const schema = new Schema('it', { ...($schema && { $schema }), uniqueItems: true })
    expect(findFault(schema, data)).toBe(
      isUnique ? undefined : 'the data must NOT have duplicate items',
    )
  }
})
