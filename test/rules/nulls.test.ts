import { expect, test } from 'vitest'
import { z } from 'zod'
import type { Filter } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { Caller } from './caller.ts'
import { openWay, VALUE_WAYS } from './values.ts'

// A merge patch stores null where the schema requires the field and allows null, and removes any other field.

const path = 'orders/1'
const text = z.string()
const schema = z.object({
  title: text,
  tech: text.nullable(),
  note: text.nullish(),
  site: z.object({ floor: z.int().nullable(), bell: text.optional() }),
})
const filters = { 'orders/*': { schema } }
const ORDER = { title: 'Boiler', tech: 'ada', note: 'Ring', site: { floor: 2, bell: 'B' } }
const PATCH = { tech: null, note: null, site: { floor: null, bell: null } }
const CLEARED = { title: 'Boiler', tech: null, site: { floor: null } }

test.each(VALUE_WAYS)('a patch by the %s clears a nullable field', async (way) => {
  const { node, write } = await openWay(way, { filters })
  await node.state.set(path, ORDER)
  await write({ op: 'patch', path, data: PATCH })
  expect((await node.state.get(path))!.data).toEqual(CLEARED)
  await write({ op: 'patch', path, data: { title: 'Pump', tech: null } })
  await expect(write({ op: 'patch', path, data: { title: null } })).rejects.toThrow('title')
  expect((await node.state.get(path))!.data).toEqual({ ...CLEARED, title: 'Pump' })
})

test('a merge patch over REST clears a nullable field', async () => {
  const node = await runningNode({ filters })
  await node.state.set(path, ORDER)
  const type = 'application/merge-patch+json'
  await new Caller(node, '').ask('PATCH', `/${path}`, JSON.stringify(PATCH), type)
  expect((await node.state.get(path))!.data).toEqual(CLEARED)
})

test.each<[string, Filter['schema']]>([
  ['JSON Schema', { required: ['tech'], properties: { tech: { type: ['string', 'null'] } } }],
  ['a union', z.union([z.object({ tech: text.nullable() }), z.object({ firm: text })])],
])('%s can require a nullable field too', async (_name, schema) => {
  const { state } = await runningNode({ filters: { 'orders/*': { schema } } })
  await state.set(path, { tech: 'ada' })
  expect((await state.patch(path, { tech: null })).data).toEqual({ tech: null })
})

test('the write filter gets the null, and a rule on the whole entry names itself', async () => {
  const seen: unknown[] = []
  const { state } = await runningNode({
    filters: {
      'orders/*': {
        write: (_path, { tech }: typeof ORDER) => void seen.push(tech),
        schema: schema.refine(({ title, tech }) => title !== 'Done' || tech, 'needs a technician'),
      },
    },
  })
  await state.set(path, ORDER)
  await expect(state.patch(path, { title: 'Done', tech: null })).rejects.toThrow('a technician')
  expect(seen).toEqual(['ada', null])
})
