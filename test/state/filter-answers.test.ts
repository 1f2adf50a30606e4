import { expect, test } from 'vitest'
import { outcomeOf, scene } from './scene.ts'

test.each([false, new Error('no')])('a filter that returns %s refuses', async (answer) => {
  const refuse = () => answer
  const filters = { a: { write: refuse, delete: refuse, beforeRead: async () => answer } }
  const { values, take, store } = await scene({ filters })
  await take('a', 1n, '5')
  const calls = [() => values.set('a', 6), () => values.delete('a'), () => values.get('a')]
  for (const call of calls) expect(await outcomeOf(call)).toBe('FILTER_REFUSED')
  expect((await store.read('a'))!.data).toBe('5')
})

test('a write filter passes a boolean on, but turns no other data into one', async () => {
  const { values } = await scene({
    filters: {
      flag: { write: (_, data: unknown) => data },
      count: { write: (_, data) => data > 0 },
    },
  })
  await values.set('flag', false)
  expect((await values.get('flag'))!.data).toBe(false)
  expect(await outcomeOf(() => values.set('count', 5))).toBe('FILTER_REFUSED')
})

test.each([0, 50_000])(
  'a change in place is stored, beside %i other characters',
  async (length) => {
    const write = (_: string, data: { isAdmin?: true }) => void delete data.isAdmin
    const { state } = await scene({ filters: { a: { write } } })
    const rest = `"id":12345678901234567891,"note":"${'x'.repeat(length)}"`
    await state.set('a', `{"isAdmin":true,${rest}}`)
    expect((await state.get('a'))!.data).toBe(`{${rest}}`)
  },
)
