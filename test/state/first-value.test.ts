import { describe, expect, test } from 'vitest'
import { Watcher } from '../../src/sim/watcher.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { scene } from './scene.ts'

type Scene = Awaited<ReturnType<typeof scene>>

const firstValues = {
  watch: ({ values }: Scene, options = {}) =>
    new Promise<readonly { data: unknown }[]>((resolve) => values.watch('a/*', options, resolve)),
  async subscription({ state }: Scene, options = {}) {
    const watcher = new Watcher()
    state.watch('a/*', watcher, undefined, options)
    await watcher.frames(1)
    return (JSON.parse(watcher.texts[0]!) as { data: { data: unknown }[] }).data
  },
}

describe.each(Object.entries(firstValues))(
  'a second %s begins with an acknowledged write',
  (_, first) => {
    const hasWrite = async (made: Scene, options = {}) =>
      (await first(made, options)).some(({ data }) => data === 'new')

    test('that is queued for a live query', async () => {
      const made = await scene({ env: new HurriedEnv() })
      await first(made, { limit: 5 })
      await made.values.set('a/1', 'new')
      expect(await hasWrite(made, { limit: 5 })).toBe(true)
    })

    test('while the view is read again', async () => {
      const made = await scene()
      await first(made)
      const visit = made.store.visit.bind(made.store)
      let resume!: () => void
      const paused = new Promise<void>((resolve) => (resume = resolve))
      made.store.visit = (...given) => paused.then(() => visit(...given))
      await made.announce({ rewound: true })
      await made.values.set('a/1', 'new')
      const found = hasWrite(made)
      await made.pass()
      resume()
      expect(await found).toBe(true)
    })

    test('while an older snapshot is being built', async () => {
      const made = await scene()
      await made.values.set('a/long', 'x'.repeat(1_100_000))
      let resume!: () => void
      const paused = new Promise<void>((resolve) => (resume = resolve))
      Object.assign(made.env, { nextSlice: () => paused })
      void first(made)
      await made.pass()
      Object.assign(made.env, { nextSlice: undefined })
      await made.values.set('a/1', 'new')
      const found = hasWrite(made)
      await made.pass()
      resume()
      expect(await found).toBe(true)
    })
  },
)

test('a subscriber that got a short snapshot does not get the older long one that it waited for', async () => {
  const { env, values, state, pass } = await scene()
  await values.set('a/other', 'y'.repeat(1000))
  await values.set('a/long', 'x'.repeat(1_100_000))
  let resume!: () => void
  const paused = new Promise<void>((resolve) => (resume = resolve))
  Object.assign(env, { nextSlice: () => paused })
  const watcher = new Watcher()
  const subscription = state.watch('a/*', watcher)
  await pass()
  Object.assign(env, { nextSlice: undefined })
  await values.set('a/long', 'short')
  subscription.drained()
  resume()
  await pass()
  expect(watcher.texts.map((text) => text.includes('"short"'))).toEqual([true])
})
