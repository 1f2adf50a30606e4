import { expect, test } from 'vitest'
import { readDelivery } from '../../src/state/writes/client-write.ts'
import { code, scene } from './scene.ts'

const members = (length: number) =>
  Object.fromEntries(Array.from({ length }, (_, n) => [`m${n}`, 1]))

test('writes add to at most 1,024 members, and only to an object', async () => {
  const { values } = await scene()
  await Promise.all([values.set('a', {}), values.set('b', [])])
  for (const added of [values.add('a', members(1025)), values.add('b', { n: 1 })])
    await expect(added).rejects.toMatchObject(code('PATCH_INVALID'))
  expect((await values.add('a', members(1024))).data).toEqual(members(1024))
})

test.each([
  ['merge-patch', 7, 7],
  ['json-patch', [{ op: 'replace', path: '', value: { b: 2 } }], { b: 2 }],
  ['json-patch', [{ op: 'move', from: '', path: '' }], { a: 1 }],
] as const)(
  'writes of a merged entry by the %s %j replace all of it',
  async (form, patch, data) => {
    const { values } = await scene({ merge: ['a'] })
    await values.set('a', { a: 1 })
    expect((await values.patch('a', patch, { form })).data).toEqual(data)
  },
)

test('writes refuse a glob with either condition', async () => {
  const { values } = await scene()
  for (const condition of [{ ifMatch: '*' }, { ifNoneMatch: '*' }])
    await expect(values.delete('a/*', condition)).rejects.toMatchObject(code('CONDITION_INVALID'))
})

test('writes that ask for a commit on a lone node in memory are stored and not committed', async () => {
  const { values, paths } = await scene()
  await expect(values.set('a', 1, { commit: 'ONE' })).rejects.toMatchObject({ committed: [] })
  expect(await paths()).toEqual(['a'])
})

const write = { kind: 'set', path: 'a', data: 1, stamp: 2 }
const outbox = 'c'.repeat(32)
const steps = (length: number) => Array.from({ length }, (_, n) => `${n + 1}:1`).join(' ')
test.each<[string, object[], string?]>([
  ['101 writes', Array<object>(101).fill(write)],
  ['an unknown kind', [{ ...write, kind: 'push' }]],
  ['no path', [{ ...write, path: 1 }]],
  ['a short outbox', [{ ...write, outbox: 'c', after: 1 }]],
  ['an outbox that is no text', [{ ...write, outbox: [outbox], after: 1 }]],
  ['an empty span', [{ ...write, outbox, after: 2 }]],
  ['too many steps in a receipt', [write], `0 ${steps(2049)}`],
  ['a malformed amount in a receipt', [write], '0 1:x'],
])('writes in a delivery with %s are refused', (_, writes, receipt) => {
  const read = (all: object[], n?: string) =>
    readDelivery(JSON.stringify(all), undefined, JSON.stringify({ a: { n } }))
  expect(
    read(Array<object>(100).fill({ ...write, outbox, after: 1 }), `0 ${steps(2048)}`),
  ).toHaveLength(100)
  expect(() => read(writes, receipt)).toThrow(expect.objectContaining(code('LIVE_MESSAGE_INVALID')))
})

test('writes that delete an empty glob in a delivery count as written', async () => {
  const { state, env } = await scene()
  const item = { kind: 'delete', path: 'a/*', data: '', stamp: env.now() } as const
  expect(await state.deliver(outbox, [item])).toEqual(['written'])
})
