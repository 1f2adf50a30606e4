import { expect, test } from 'vitest'
import { z } from 'zod'
import type { Filter } from '../../src/index.ts'
import { code, scene } from './scene.ts'

const DEVICE = 'a'.repeat(32)

const ORDER = {
  title: 'Logo',
  cost: 900,
  card: { brand: 'Visa', number: '4111' },
  lines: [{ item: 'ink', cost: 5 }],
}

const read: Filter<typeof ORDER>['read'] = (_path, { data }) => ({
  data: {
    ...data,
    cost: undefined,
    card: data.card && { ...data.card, number: '****' },
    lines: data.lines?.map(({ item }) => ({ item })),
    label: `${data.title}!`,
  },
})

async function open() {
  const made = await scene({ versions: 5, filters: { order: { read } } })
  await made.values.set('order', ORDER)
  const shown = (await made.values.get('order'))!.data as typeof ORDER
  const stored = async (): Promise<unknown> => JSON.parse((await made.store.read('order'))!.data!)
  return { ...made, shown, stored }
}

test('a set of what was read keeps hidden and masked values, and stores no computed one', async () => {
  const { values, shown, stored } = await open()
  await values.set('order', { ...shown, title: 'Sign', card: { ...shown.card, brand: 'Amex' } })
  expect(await stored()).toEqual({
    ...ORDER,
    title: 'Sign',
    card: { brand: 'Amex', number: '4111' },
  })
})

test('a set keeps a default of the read filter that the schema demands, and drops a stale computed field', async () => {
  const order: Filter<{ n: number }> = {
    schema: z.object({ n: z.int(), lang: z.string() }),
    read: (_, { data }) => ({ data: { lang: 'en', ...data, twice: data.n * 2 } }),
  }
  const { values, take, store } = await scene({ filters: { order } })
  await take('order', 1n, '{"n":1}')
  await expect(values.set('order', { n: 1, lang: 5 })).rejects.toThrow("'/lang' is refused")
  await expect(values.patch('order', { lang: 'no', twice: 8 })).rejects.toThrow("'/twice'")
  await values.set('order', { n: 3, lang: 'en', twice: 4 })
  expect((await store.read('order'))!.data).toBe('{"n":3,"lang":"en"}')
})

test('a set keeps a default of the read filter that the write filter needs', async () => {
  const order: Filter<{ tags: string[] }> = {
    write: (_, { tags }) => (tags.length > 5 ? false : undefined),
    read: (_, { data }) => ({ data: { ...data, tags: data.tags ?? [] } }),
  }
  const { values, take, store } = await scene({ filters: { order } })
  await take('order', 1n, '{}')
  await values.set('order', { tags: [] })
  expect((await store.read('order'))!.data).toBe('{"tags":[]}')
})

test('a patch that repeats a mask keeps the value', async () => {
  const { values, shown, stored } = await open()
  await values.patch('order', { title: 'Sign', card: shown.card, lines: shown.lines })
  expect(await stored()).toEqual({ ...ORDER, title: 'Sign' })
})

test('a set can change hidden values, and a patch can remove them', async () => {
  const { values, stored } = await open()
  const next = { title: 'Sign', card: { number: '5' }, lines: [{ item: 'oil', cost: 6 }] }
  await values.set('order', { ...next, cost: 1 })
  expect(await stored()).toEqual({ ...next, cost: 1 })
  await values.patch('order', { cost: null }, { form: 'merge-patch' })
  expect(await stored()).toEqual(next)
})

test.each(['set', 'patch'] as const)(
  'a %s that changes an array with hidden parts is refused',
  async (op) => {
    const { values, shown, stored } = await open()
    for (const lines of [[{ item: 'oil' }], [...shown.lines, { item: 'oil', cost: 6 }]])
      await expect(values[op]('order', { ...shown, lines })).rejects.toMatchObject(
        code('FILTER_REFUSED'),
      )
    expect(await stored()).toEqual(ORDER)
  },
)

test('a late set keeps a hidden counter, and counts no addition twice', async () => {
  const { state, values, env, shown, stored } = await open()
  await values.add('order', { cost: 10 })
  env.stepClock(1000)
  const stamp = env.now()
  env.stepClock(1000)
  await values.add('order', { cost: 1 })
  const data = JSON.stringify({ ...shown, title: 'Sign' })
  await state.deliver(DEVICE, [{ kind: 'set', path: 'order', data, stamp }])
  expect(await stored()).toEqual({ ...ORDER, title: 'Sign', cost: 911 })
})

test('a restore brings back a version without a hidden field', async () => {
  const { state, values, store, stored } = await open()
  await values.patch('order', { cost: null }, { form: 'merge-patch' })
  const version = state.versionOf((await store.read('order'))!)
  await values.patch('order', { cost: 1 })
  await values.restore('order', version)
  expect(await stored()).not.toHaveProperty('cost')
})

test('a value that the write filter encodes and the read filter decodes is encoded once', async () => {
  const secret: Filter<{ pin: string; card: string }> = {
    write: (_, { pin, card }) => ({ pin: btoa(pin), card: card.replaceAll(' ', '') }),
    read: (_, { data }) => ({ data: { pin: atob(data.pin), card: '****' } }),
  }
  const { values, take, store } = await scene({ filters: { secret } })
  await take('secret', 1n, JSON.stringify({ pin: btoa('1234'), card: '41 11' }))
  await values.set('secret', (await values.get('secret'))!.data)
  expect((await store.read('secret'))!.data).toBe(
    JSON.stringify({ pin: btoa('1234'), card: '4111' }),
  )
})

test('a changed copy is refused if it lacks the hidden field of only the second deleted entry', async () => {
  const showStatus: Filter<{ status: string; n: number }>['read'] = (_path, { data }) => ({
    data: { status: data.status, n: data.n },
  })
  const { values } = await scene({ filters: { 'a/*': { read: showStatus } } })
  await values.set('a/1', { status: 'open', n: 1, cost: 4 })
  await values.set('a/2', { status: 'open', n: 2, margin: 5 })
  const replacing = values.batch([
    { op: 'delete', path: 'a/1' },
    { op: 'delete', path: 'a/2' },
    { op: 'set', path: 'a/3', data: { status: 'open', n: 3, cost: 6 } },
  ])
  await expect(replacing).rejects.toMatchObject(code('FILTER_REFUSED'))
})
