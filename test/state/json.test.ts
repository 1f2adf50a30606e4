import { expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'

test('JSON.stringify accepts each entry that an embedded node returns', async () => {
  const { state } = await runningNode()
  const written = await state.set('a/1', { n: 1 })
  const entries = [
    written,
    await state.get('a/1'),
    (await state.list('a/*'))[0],
    await new Promise((resolve) => state.watch('a/*', ([first]) => resolve(first))),
    await new Promise((resolve) => state.watch('a/1', resolve)),
    (await state.follow('a/*', { once: true }).next()).value,
  ]
  const plain = { path: 'a/1', created: written.created, updated: 0n, data: { n: 1 } }
  const json = { ...plain, created: `${written.created}`, updated: '0' }
  expect(structuredClone(entries)).toMatchObject(entries.map(() => plain))
  expect(JSON.parse(JSON.stringify(entries))).toMatchObject(entries.map(() => json))
})
