import * as v from 'valibot'
import { expect, test } from 'vitest'
import { z } from 'zod'
import type { Filter } from '../../src/index.ts'
import { loadValidators, Schema } from '../../src/state/rules/schema.ts'
import { runningNode } from '../server/running.ts'
import { findFault } from './scene.ts'

await loadValidators()

const ofUser = (rules: object) => ({
  properties: { user: { properties: { email: {} }, ...rules } },
})
const zodUser = z.object({ user: z.strictObject({ email: z.string() }) })

test.each<[string, Required<Filter>['schema']]>([
  ['additionalProperties', ofUser({ additionalProperties: false })],
  ['unevaluatedProperties', ofUser({ unevaluatedProperties: false })],
  ['propertyNames', ofUser({ propertyNames: { enum: ['email'] } })],
  ['zod', zodUser],
  [
    'a JSON Schema made by zod',
    z.toJSONSchema(z.object({ user: z.object({ email: z.string() }) })),
  ],
  ['valibot', v.object({ user: v.strictObject({ email: v.string() }) })],
])('%s reports a forbidden field by name', (_, given) => {
  const schema = new Schema('schema', given)
  expect(findFault(schema, '{"user":{"email":"a"}}')).toBeUndefined()
  expect(findFault(schema, '{"user":{"email":"a","emial":"a"}}')).toMatch(/'\/user.*emial/)
})

test('a schema check that throws or is asynchronous refuses the write', () => {
  const fail = () => {
    throw new Error('broken')
  }
  for (const schema of [z.any().refine(async () => true), z.any().refine(fail), v.custom(fail)])
    expect(findFault(new Schema('schema', schema), '1')).toContain('a check of the schema')
  expect(() => new Schema('schema', { $async: true })).toThrow('$async')
})

test('a node checks writes by a Standard Schema, also one that is a function', async () => {
  const stock = z.object({ left: z.number().min(0), shelf: z.string().default('A') })
  const schema = Object.assign(() => undefined, { '~standard': stock['~standard'] })
  const { state } = await runningNode({ filters: { 'stock/*': { schema } } })
  await state.set('stock/lamp', { left: 1 })
  await expect(state.patch('stock/lamp', { left: -1 })).rejects.toThrow("its schema: '/left'")
  expect((await state.get('stock/lamp'))!.data).toEqual({ left: 1, shelf: 'A' })
  expect(state.text.filters()[0]!.schema).toEqual({ description: 'checked by zod' })
})

test.each([undefined, 'http://json-schema.org/draft-07/schema#'])(
  'each schema of the draft %s is checked, and is independent of others with its $id',
  ($schema) => {
    const schemaOf = (minLength: number) => new Schema('it', { $schema, $id: 'name', minLength })
    expect(findFault(schemaOf(1), '"a"')).toBeUndefined()
    expect(() => schemaOf(-1)).toThrow('minLength must be >= 0')
    expect(findFault(schemaOf(2), '"a"')).toContain('fewer than 2')
  },
)
