import { expect, test } from 'vitest'
import { indexed } from '../features/indexes/indexed.ts'
import type { State } from '../../src/state/state.ts'

/** The ways to write. Each changes only paths below the given parent, which has the entry `old`. */
const WAYS: Record<string, (state: State, parent: string) => Promise<unknown>> = {
  set: (state, parent) => state.set(`${parent}/old`, '1'),
  'long set': (state, parent) => state.set(`${parent}/old`, '1'.padEnd(2_200_000)),
  push: (state, parent) => state.push(`${parent}/*`, '1'),
  patch: (state, parent) => state.patch(`${parent}/old`, '{"n":1}'),
  delete: (state, parent) => state.delete(`${parent}/old`),
  'delete by glob': (state, parent) => state.delete(`${parent}/*`),
  batch: (state, parent) => state.batch([{ op: 'set', path: `${parent}/old`, data: '1' }]),
  'batch with a glob': (state, parent) => state.batch([{ op: 'delete', path: `${parent}/*` }]),
  'write with a commit level': (state, parent) =>
    state.perform({ op: 'set', path: `${parent}/old`, data: '1' }, { commit: 'ONE' }),
  restore: (state, parent) =>
    state.restore(`${parent}/old`, state.versionOf(state.parts.store.readNow(`${parent}/old`)!)),
  delivery: (state, parent) =>
    state.deliver(parent.repeat(32), [
      { kind: 'set', path: `${parent}/old`, data: '1', stamp: state.parts.store.time() + 1000n },
    ]),
}

test.each(Object.entries(WAYS))('no later write overtakes a %s', async (_, first) => {
  for (const [name, second] of Object.entries(WAYS)) {
    const { store, values } = await indexed({ unique: { 'a/*': ['n'] } })
    for (const parent of 'ab') await values.set(`${parent}/old`, {})
    let order = ''
    store.watch(({ changes }) => changes.forEach(({ entry }) => (order += entry.path[0])))
    await Promise.all([first(values.text, 'a'), second(values.text, 'b')])
    expect(order, name).toBe('ab')
  }
})

test('a delete by glob removes earlier writes, and spares later ones', async () => {
  const { values } = await indexed({})
  await Promise.allSettled([
    values.set('a/before', 1),
    values.patch('a/missing', {}),
    values.batch([{ op: 'delete', path: 'a/*' }]),
    ...Array.from({ length: 10_000 }, (_, n) => values.set('a/after', n)),
  ])
  expect([...(await values.list('a/*'))]).toMatchObject([{ index: 'after', data: 9999 }])
})

test('the JSON Patches of a batch share one limit on their work', async () => {
  const { text } = (await indexed({})).values
  const long = `"${'x'.repeat(1_000_000)}"`
  await text.set('a', `[${long}]`)
  const patch = {
    op: 'patch',
    path: 'a',
    form: 'json-patch',
    data: `[{"op":"test","path":"","value":[ ${long}]}]`,
  } as const
  await text.batch([patch, patch])
  await expect(text.batch([patch, patch, patch])).rejects.toMatchObject({
    code: 'SKERRY_BATCH_TOO_HEAVY',
  })
})
