import { expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'

const BOB = {
  name: 'Bob',
  password: 'secret',
  card: { brand: 'Visa', number: '4111' },
  notes: ['private', 'open'],
  tags: ['a'],
}

async function users() {
  const read = (path: string, entry: { data: unknown }) => {
    const { card, notes, ...rest } = entry.data as typeof BOB
    const masked = { card: { ...card, number: '****' }, notes: notes.slice(1) }
    if (path !== 'users/root')
      return { ...entry, data: { ...rest, ...masked, password: undefined } }
  }
  const { state } = await runningNode({ filters: { 'users/*': { read: read as never } } })
  await state.set('users/bob', BOB)
  await state.set('users/root', BOB)
  const patch = (operations: object[], path = 'users/bob') =>
    state.patch(path, operations, { form: 'json-patch' }).then(
      () => 'taken',
      ({ message }: Error) => message,
    )
  return { state, patch }
}

test('a JSON Patch reads no value that a filter hides or changes', async () => {
  const { state, patch } = await users()
  const before = await state.get('users/bob')
  for (const from of ['', '/password', '/card', '/card/number', '/notes', '/notes/0']) {
    for (const op of ['copy', 'move'])
      expect(await patch([{ op, from, path: '/x' }]), `${op} ${from}`).not.toBe('taken')
  }
  expect(await patch([{ op: 'copy', from: '/name', path: '/x' }], 'users/root')).not.toBe('taken')
  expect(await state.get('users/bob')).toEqual(before)
})

test('a right guess, a wrong guess and a missing field get the same answer', async () => {
  const { patch } = await users()
  const guess = (path: string, value: string) => patch([{ op: 'test', path, value }])
  expect(await guess('/password', 'secret')).toBe(await guess('/password', 'wrong'))
  expect(await guess('/card/number', '4111')).toBe(await guess('/card/number', '5500'))
  expect(await guess('/notes/0', 'private')).toBe(await guess('/notes/0', 'open'))
  expect((await guess('/absent', 'x')).replace('absent', 'password')).toBe(
    await guess('/password', 'secret'),
  )
})

test('shown values can be read, and hidden ones replaced', async () => {
  const { state, patch } = await users()
  expect(
    await patch([
      { op: 'test', path: '/card/brand', value: 'Visa' },
      { op: 'add', path: '/new', value: 1 },
      { op: 'move', from: '/new', path: '/moved' },
      { op: 'copy', from: '/tags/0', path: '/tag' },
      { op: 'replace', path: '/password', value: 'other' },
    ]),
  ).toBe('taken')
  expect((await state.get('users/bob'))!.data).toMatchObject({ moved: 1, tag: 'a' })
})
