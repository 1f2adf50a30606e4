import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../src/client/action.ts'
import type { Filter } from '../../src/index.ts'
import { migrate, STATUS, STREET } from '../features/migrations/scene.ts'
import { code, scene } from './scene.ts'

const DEVICE = 'a'.repeat(32)

const PROFILE = z.object({
  name: z.string().trim(),
  age: z.coerce.number().optional(),
  lang: z.string().default('en'),
  pets: z.array(z.object({ name: z.string() })).optional(),
})

async function open(schema: NonNullable<Filter['schema']>, stored?: object) {
  const made = await scene({ versions: 5, filters: { 'stops/*': { schema } } })
  if (stored) await made.take('stops/1', 1n, JSON.stringify(stored))
  return { ...made, read: async () => (await made.values.get('stops/1'))?.data }
}

test('the output of a schema is stored, and other values keep their digits', async () => {
  const { state } = await open(PROFILE.extend({ id: z.number() }))
  await state.set('stops/1', '{"id":12345678901234567891,"age":"5","name":" Ada "}')
  expect((await state.get('stops/1'))!.data).toBe(
    '{"id":12345678901234567891,"age":5,"name":"Ada","lang":"en"}',
  )
})

test('a long integer that the schema coerces keeps its digits', async () => {
  const { state } = await open(z.object({ id: z.coerce.bigint(), code: z.coerce.string() }))
  await state.set('stops/1', '{"id":12345678901234567891,"code":12345678901234567892}')
  expect((await state.get('stops/1'))!.data).toBe(
    '{"id":12345678901234567891,"code":"12345678901234567892"}',
  )
})

test('a field that the schema turns into undefined is left out', async () => {
  const mail = z.preprocess((text) => text || undefined, z.email().optional())
  const { state, values, read, env } = await open(z.object({ mail, copy: mail }))
  await values.set('stops/1', { mail: 'ada@example.com', copy: '' })
  expect(await read()).toEqual({ mail: 'ada@example.com' })
  env.stepClock(1000)
  const data = '{"mail":""}'
  await state.deliver(DEVICE, [{ kind: 'patch', path: 'stops/1', data, stamp: env.now() }])
  expect(await read()).toEqual({})
})

test('the elements of an array get their defaults from a patch that changes it', async () => {
  const pets = z.array(z.object({ name: z.string(), legs: z.int().default(4) }))
  const { values, read } = await open(PROFILE.extend({ pets }), {
    name: 'Ada',
    pets: [{ name: 'Rex' }],
  })
  await values.patch('stops/1', { name: 'Eve' })
  expect(await read()).toEqual({ name: 'Eve', pets: [{ name: 'Rex' }] })
  await values.patch('stops/1', { pets: [{ name: 'Tom' }] })
  expect(await read()).toEqual({ name: 'Eve', pets: [{ name: 'Tom', legs: 4 }] })
})

test('each kind of write is refused for a field that the schema drops', async () => {
  const { state, values, read, env } = await open(PROFILE, { name: 'Ada' })
  const data = { name: 'Ada', role: 'admin', pets: [{ name: 'Rex', legs: 4 }] }
  const issues = [{ path: ['role'] }, { path: ['pets', 0, 'legs'] }]
  const refusal = { ...code('SCHEMA_VIOLATED'), issues }
  await expect(values.set('stops/1', data)).rejects.toMatchObject(refusal)
  await expect(values.push('stops/*', data)).rejects.toMatchObject(refusal)
  await expect(values.patch('stops/1', data)).rejects.toMatchObject(refusal)
  await expect(values.add('stops/1', { coins: 1 })).rejects.toThrow("'/coins' is not allowed")
  const late = {
    kind: 'set',
    path: 'stops/1',
    data: JSON.stringify(data),
    stamp: env.now(),
  } as const
  expect(await state.deliver(DEVICE, [late])).toMatchObject([refusal])
  expect(await read()).toEqual({ name: 'Ada' })
})

test('fields from before the schema stay, and block no write', async () => {
  const old = { name: 'Ada', age: '5', fax: 1, pets: [{ name: 'Rex', legs: 4 }] }
  const { values, read } = await open(PROFILE, old)
  const pets = [{ name: 'Tom' }, ...old.pets]
  await values.patch('stops/1', { name: ' Eve ', pets })
  expect(await read()).toEqual({ ...old, name: 'Eve', pets })
  await values.set('stops/1', await read())
  expect(await read()).toEqual({ ...old, name: 'Eve', pets, lang: 'en' })
})

test('a patch repairs an entry that breaks the schema', async () => {
  const { values, read } = await open(PROFILE, { name: 7, fax: 1 })
  await values.patch('stops/1', { name: 'Ada ' })
  expect(await read()).toEqual({ name: 'Ada', fax: 1 })
})

test('a default overrules no edit that is still on a device', async () => {
  const { state, values, read, env } = await open(PROFILE, { name: 'Ada' })
  const stamp = env.now()
  env.stepClock(1000)
  await values.patch('stops/1', { age: 5 })
  await state.deliver(DEVICE, [{ kind: 'patch', path: 'stops/1', data: '{"lang":"no"}', stamp }])
  expect(await read()).toEqual({ name: 'Ada', age: 5, lang: 'no' })
})

test('a value is transformed once, and a computed one follows its fields', async () => {
  const cents = z.number().transform((euros) => euros * 100)
  const schema = z
    .object({ cents, parts: z.array(cents), days: z.int(), hours: z.int().optional() })
    .transform((line) => ({ ...line, hours: line.days * 24 }))
  const { values, read } = await open(schema)
  await values.set('stops/1', { cents: 2, parts: [1], days: 1 })
  await values.patch('stops/1', { days: 2, parts: [3, 100] })
  expect(await read()).toEqual({ cents: 200, parts: [300, 100], days: 2, hours: 48 })
})

test('a schema that sorts an array loses no element', async () => {
  const { values, read } = await open(z.array(z.string()).transform((tags) => tags.toSorted()))
  await values.set('stops/1', ['c', 'a'])
  await values.set('stops/1', ['c', 'b', 'a'])
  expect(await read()).toEqual(['a', 'b', 'c'])
})

const LINE = z.object({ id: z.number(), name: z.string().trim(), note: z.string().optional() })
const LINES =
  '[{"id":2,"name":"","note":"x"},{"id":12345678901234567891,"name":" b "},{"id":1,"name":"a"}]'
const SHORTENED = '[{"id":12345678901234567891,"name":"b"},{"id":1,"name":"a"}]'
const SORTED =
  '[{"id":1,"name":"a"},{"id":2,"name":"","note":"x"},{"id":12345678901234567891,"name":"b"}]'
type Line = z.infer<typeof LINE>

test.each([
  ['removes', (lines: Line[]) => lines.filter(({ name }) => name !== ''), SHORTENED],
  ['sorts', (lines: Line[]) => lines.toSorted((a, b) => a.id - b.id), SORTED],
])(
  'a schema or filter that %s elements keeps their digits and fields',
  async (_, change, right) => {
    const { state, values } = await open(z.array(LINE).transform(change))
    await state.set('stops/1', LINES)
    expect((await state.get('stops/1'))!.data).toBe(right)
    const undeclared = [
      { id: 4, name: '' },
      { id: 3, name: 'c', role: 'admin' },
    ]
    await expect(values.set('stops/2', undeclared)).rejects.toThrow("'/1/role' is not allowed")

    const write = (_: string, lines: Line[]) => change(z.array(LINE).parse(lines))
    const filtered = await scene({ filters: { a: { write } } })
    await filtered.state.set('a', LINES)
    expect((await filtered.state.get('a'))!.data).toBe(right)
  },
)

test('a late patch is converted once, and computed fields follow from its merge', async () => {
  const cents = z.number().transform((euros) => euros * 100)
  const schema = z
    .object({ cents, days: z.int(), rate: z.int(), total: z.int().optional() })
    .transform((line) => ({ ...line, total: line.days * line.rate }))
  const { state, values, env } = await scene({ filters: { 'stops/*': { schema } } })
  const newer = { 'stops/1': { cents: 2 }, 'stops/2': { days: 2 } }
  for (const [path, patch] of Object.entries(newer)) {
    await values.set(path, { cents: 1, days: 1, rate: 1 })
    env.stepClock(1000)
    const stamp = env.now()
    env.stepClock(1000)
    await values.patch(path, patch)
    await state.deliver(DEVICE, [
      { kind: 'patch', path, data: '{"cents":3,"days":3,"rate":5}', stamp },
    ])
  }
  expect((await values.list('stops/*')).map(({ data }) => data)).toEqual([
    { cents: 300, days: 2, rate: 5, total: 10 },
    { cents: 200, days: 3, rate: 5, total: 15 },
  ])
})

test('a date is stored as text, and an output that the schema would refuse is not stored', async () => {
  const { values, read } = await open(
    z.object({ at: z.coerce.date(), size: z.string().transform(Number).optional() }),
  )
  await values.set('stops/1', { at: 0 })
  await expect(values.patch('stops/1', { size: '5' })).rejects.toThrow('its own output')
  expect(await read()).toEqual({ at: '1970-01-01T00:00:00.000Z' })
})

test('the fields of a migration need no declaration', async () => {
  const node = await open(z.object({ status: z.string() }))
  migrate(node, [STATUS])
  await node.values.set('stops/1', { done: false })
  await node.values.patch('stops/1', { status: 'delivered' })
  expect(await node.read()).toMatchObject({ done: true, status: 'delivered' })
})

test('an object that holds only a field of a migration needs no declaration', async () => {
  const node = await open(z.object({ address: z.string() }))
  migrate(node, [STREET])
  await node.values.set('stops/1', { address: 'Quay' })
  await expect(node.values.patch('stops/1', { place: { role: 1 } })).rejects.toThrow("'/place'")
  expect(await node.read()).toMatchObject({ address: 'Quay', place: { street: 'Quay' } })
})

test('a field that the write filter sets needs no declaration', async () => {
  const write = (_: string, data: object) => ({ ...data, by: 'node' })
  const { values } = await scene({ filters: { a: { write, schema: z.object({ n: z.int() }) } } })
  await values.set('a', { n: 1, by: 'ada' })
  await expect(values.patch('a', { role: 'admin' })).rejects.toThrow("'/role' is not allowed")
  expect((await values.get('a'))!.data).toEqual({ n: 1, by: 'node' })
})

test('a restore stores its version as it was', async () => {
  const old = { name: ' Ada ', fax: 1 }
  const { state, values, store, read } = await open(PROFILE, old)
  const version = state.versionOf((await store.read('stops/1'))!)
  await values.set('stops/1', { name: 'Eve' })
  await values.restore('stops/1', version)
  expect(await read()).toEqual(old)
})

test("an action gets its schema's output, and is refused an argument that the schema drops", async () => {
  const book = defineAction()({
    schema: z.object({ seats: z.string().transform(Number), row: z.int().default(1) }),
    run: (_read, { seats, row }) => [{ op: 'set', path: 'booked', data: seats + row }],
  })
  const { values } = await scene({ actions: { 'book/*': book } })
  await values.push('book/*', { seats: '2' })
  await expect(values.push('book/*', { seats: '7', free: true })).rejects.toMatchObject({
    issues: [{ path: ['free'], message: 'is not allowed' }],
  })
  expect((await values.get('booked'))!.data).toBe(3)
})
