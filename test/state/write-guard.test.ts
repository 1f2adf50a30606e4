import { expect, test } from 'vitest'
import { Holder, type Permission } from '../../src/server/tokens/permissions.ts'
import { readableErrors, WriteGuard } from '../../src/state/writes/guard.ts'
import { outcomeOf, scene } from './scene.ts'

const OWN: Permission = { verbs: ['read', 'write', 'delete'], where: { carer: '{sub}' } }
const STATUS: Permission = { ...OWN, fields: ['status', 'reports.{sub}'] }
const WRITE_ALL: Permission = { verbs: ['write', 'delete'] }
const READ_OWN: Permission = { ...OWN, verbs: ['read'] }
const OPEN: Permission = { verbs: ['write'], where: { open: true } }

const STORED = {
  own: { carer: 'ada', status: 'due', fee: 1, reports: { bob: 'early' } },
  other: { carer: 'bob', fee: 2 },
  open: { carer: 'ada', open: true },
  text: { carer: 'ada', reports: 'none' },
  list: [1],
}

const ada = (...permissions: Permission[]) => new Holder('ada', permissions, { subject: 'ada' })
const set = (path: string, value: unknown) =>
  ({ op: 'set', path, data: JSON.stringify(value) }) as const
const patch = (path: string, value: unknown) => ({ ...set(path, value), op: 'patch' }) as const
const push = (value: unknown) => ({ ...set('*', value), op: 'push' }) as const
const jsonPatch = (path: string, operation: object) =>
  ({ ...patch(path, [operation]), form: 'json-patch' }) as const
const remove = (path: string) => ({ op: 'delete', path }) as const

async function visits() {
  const { state, store } = await scene()
  for (const [path, data] of Object.entries(STORED)) await state.set(path, JSON.stringify(data))
  const write = (request: object, by: Holder) => state.perform({ ...request, by } as never)
  return { store, write }
}

const TEST_FEE = { op: 'test', path: '/fee', value: 1 }

test.each<[string, Permission[], object]>([
  ['a set of an own entry', [OWN], set('own', { carer: 'ada' })],
  ['a new own entry', [OWN], set('new', { carer: 'ada' })],
  ['a pushed own entry', [OWN], push({ carer: 'ada' })],
  ['a delete of an own entry', [OWN], remove('own')],
  ['a new entry at a permitted path', [{ ...OWN, where: { $path: 'new' } }], set('new', {})],
  ['a push to a permitted path', [{ ...OWN, where: { $path: { ne: '*' } } }], push({})],
  ['a patch of listed fields', [STATUS], patch('own', { status: 'done', reports: { ada: 1 } })],
  ['a patch within a listed field', [STATUS], patch('own', { status: { code: 1 } })],
  ['the first field of a missing object', [STATUS], patch('open', { reports: { ada: 1 } })],
  ['an empty patch', [STATUS], patch('own', {})],
  ['a delete, which fields do not limit', [STATUS], remove('own')],
  ['a field that a second permission covers', [STATUS, OPEN], patch('open', { fee: 0 })],
  ['a result that one of two permissions covers', [OWN, OPEN], patch('open', { open: false })],
  ['any entry, by a permission without conditions', [STATUS, WRITE_ALL], set('other', {})],
  [
    'a copy into a listed field',
    [STATUS],
    jsonPatch('own', { op: 'copy', from: '/fee', path: '/status' }),
  ],
  [
    'a JSON Patch that tests a readable entry',
    [WRITE_ALL, READ_OWN, { ...OPEN, verbs: ['read'] }],
    jsonPatch('own', TEST_FEE),
  ],
  [
    'a JSON Patch that tests, for a reader of all',
    [{ ...OWN, verbs: ['write'] }, { verbs: ['read'] }],
    jsonPatch('own', TEST_FEE),
  ],
  [
    'a JSON Patch that reads nothing of a hidden entry',
    [WRITE_ALL, READ_OWN],
    jsonPatch('other', { op: 'add', path: '/a', value: 1 }),
  ],
])('row-level permissions allow %s', async (_, permissions, request) => {
  const { write } = await visits()
  expect(await outcomeOf(() => write(request, ada(...permissions)))).toBe('ok')
})

test.each<[string, Permission[], object]>([
  ["a set that takes over another user's entry", [OWN], set('other', { carer: 'ada' })],
  ["a delete of another user's entry", [OWN], remove('other')],
  ['that delete by a user who may write all', [OWN, { verbs: ['write'] }], remove('other')],
  ['a set by a user who may only delete all', [OWN, { verbs: ['delete'] }], set('other', {})],
  ['a patch that gives an entry away', [OWN], patch('own', { carer: 'bob' })],
  ['a new entry for another user', [OWN], set('new', { carer: 'bob' })],
  ['a pushed entry for another user', [OWN], push({ carer: 'bob' })],
  ['a patch of a missing entry', [OWN], patch('new', { carer: 'ada' })],
  ['a delete of a missing entry', [OWN], remove('new')],
  ['a conditional set of a missing entry', [OWN], { ...set('new', STORED.own), ifMatch: '*' }],
  ['a change from one permission to another', [OWN, OPEN], set('own', { open: true })],
  ['a set where only fields are listed', [STATUS], set('own', { ...STORED.own, fee: 0 })],
  ['a new entry where only fields are listed', [STATUS], set('new', { carer: 'ada' })],
  ['a push where only fields are listed', [STATUS], push({ carer: 'ada' })],
  ['an unlisted field beside a listed one', [STATUS], patch('own', { status: 'done', fee: 0 })],
  [
    'an unlisted field by which the other permission ends',
    [STATUS, OPEN],
    patch('open', { open: false }),
  ],
  ['an empty object in an unlisted field', [STATUS], patch('own', { extra: {} })],
  ["another user's nested field", [STATUS], patch('own', { reports: { bob: 1 } })],
  ['the removal of the object around a listed field', [STATUS], patch('own', { reports: null })],
  ['a listed field that would replace a text', [STATUS], patch('text', { reports: { ada: 1 } })],
  [
    'a listed field that would replace a list',
    [{ verbs: ['write'], fields: ['a'] }],
    patch('list', { a: 1 }),
  ],
  [
    'a move out of an unlisted field',
    [STATUS],
    jsonPatch('own', { op: 'move', from: '/fee', path: '/status' }),
  ],
  ['a JSON Patch that tests a hidden entry', [WRITE_ALL, READ_OWN], jsonPatch('other', TEST_FEE)],
  ['a JSON Patch that tests a missing entry', [WRITE_ALL, READ_OWN], jsonPatch('new', TEST_FEE)],
])('row-level permissions refuse %s', async (_, permissions, request) => {
  const { store, write } = await visits()
  const { seq } = store
  expect(await outcomeOf(() => write(request, ada(...permissions)))).toBe('FORBIDDEN')
  expect(store.seq).toBe(seq)
})

test('a refusal names the missing permission', async () => {
  const { write } = await visits()
  await expect(write(remove('other'), ada(OWN))).rejects.toThrow("'delete'")
  await expect(write(set('other', {}), ada(OWN))).rejects.toThrow("'write'")
})

test('a refused caller without a token is asked for one', async () => {
  const { write } = await visits()
  const anonymous = new Holder('', [OPEN], { anonymous: true })
  expect(await outcomeOf(() => write(set('own', {}), anonymous))).toBe('UNAUTHENTICATED')
})

test('a damaged entry, or one with a future-dated version, is not treated as missing', () => {
  const guard = WriteGuard.of({ ...set('new', STORED.own), by: ada(OWN) })!
  expect(() => guard.assertStored(undefined)).not.toThrow()
  expect(() => guard.assertStored(undefined, true, false)).toThrow(/ada/)
  expect(() => guard.assertStored(undefined, false, true)).toThrow(/ada/)
})

test.each([
  ['own', true],
  ['other', false],
])('errors and retries show the entry %s only if it is readable', async (path, isReadable) => {
  const { store, write } = await visits()
  const by = ada(WRITE_ALL, READ_OWN)
  const error = await write({ ...set(path, {}), ifNoneMatch: '*' }, by).catch((why: Error) => why)
  expect(error).toMatchObject({ status: 412 })
  expect(readableErrors.has(error)).toBe(isReadable)

  const entry = (await store.newest(path))!
  const shown = (isRetry: boolean) =>
    WriteGuard.redacted({ entry, isRetry } as never, by).entry!.data
  expect([shown(false), shown(true)]).toEqual([entry.data, isReadable ? entry.data : null])
})

test.each<[string, Permission[], string, boolean, boolean]>([
  ['a missing entry', [OWN], 'new', true, true],
  ['a hidden entry', [OWN], 'other', true, true],
  ['an entry that a read filter hides', [OWN, { verbs: ['read'] }], 'other', false, true],
  ["another user's readable entry", [OWN, { verbs: ['read'] }], 'other', true, false],
  ['an own entry that its user may not read', [{ ...OWN, verbs: ['delete'] }], 'own', true, false],
])(
  'a queued delete treats only a missing or hidden entry as absent: %s',
  async (...[, permissions, path, isShown, isAbsent]) => {
    const { store } = await visits()
    const guard = WriteGuard.of({ ...remove(path), by: ada(...permissions) })!
    expect(guard.isAbsent(await store.newest(path), () => isShown)).toBe(isAbsent)
  },
)
