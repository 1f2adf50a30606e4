import { expect, test } from 'vitest'
import {
  assertMayUpload,
  bearerOf,
  isShown,
  pathsWith,
  referenceAt,
} from '../../../src/features/files/server/access.ts'
import { Holder, type Permission } from '../../../src/server/tokens/permissions.ts'
import { outcomeOf, scene, type SceneOptions } from '../../state/scene.ts'

const [file, path] = ['a'.repeat(64), 'visits/1']
const photo = { $file: file, size: 1, type: 'image/png' }
const OWN: Permission = { verbs: ['read', 'write'], paths: ['visits/*'], where: { carer: '{sub}' } }
const ada = (permission: Permission) => new Holder('ada', [permission], { subject: 'ada' })
const scopes = bearerOf(ada(OWN)).scopes!
const refuse = () => {
  throw new Error('not for readers')
}

test('an upload needs a permission to write, also to each of its paths', async () => {
  const { state } = await scene()
  const upload = (permission: Permission, ...paths: string[]) =>
    outcomeOf(() => assertMayUpload(state, ada(permission), paths))
  expect(await upload(OWN, path)).toBe('ok')
  expect(await upload({ verbs: ['read'] })).toBe('FORBIDDEN')
  expect(await upload(OWN, path, 'wages/1')).toBe('FORBIDDEN')
  expect(await upload(OWN, 'visits/*')).toBe('PATH_INVALID')
})

test('a static node accepts uploads only if some path can be written', async () => {
  const closed = await scene({ static: true })
  const open = await scene({ static: true, filters: { 'visits/*': { write: () => 1 } } })
  expect(() => assertMayUpload(closed.state, ada(OWN), [])).toThrow(/filter/)
  expect(() => assertMayUpload(open.state, ada(OWN), [])).not.toThrow()
})

test("an earlier version's file is served by its hash, but not under a row-level permission", async () => {
  const { state, values } = await scene({ versions: 5, history: { 'visits/*': 5 } })
  await values.set(path, { carer: 'bob', photo })
  await values.set(path, { carer: 'ada' })
  const reader = ada({ verbs: ['read', 'history'] })
  expect(await referenceAt(state, path, file, reader)).toEqual(photo)
  expect(await referenceAt(state, path, file, ada({ verbs: ['read'] }))).toBeUndefined()
  expect(await referenceAt(state, path, undefined, reader)).toBeUndefined()
  expect(await referenceAt(state, path, file, ada(OWN))).toBeUndefined()
})

test.each<[string, SceneOptions, boolean]>([
  ['nothing', {}, true],
  ['static', { static: true }, false],
  ['a read filter that throws', { filters: { 'visits/*': { read: refuse } } }, false],
])('a reference that is guarded by %s is shown or not', async (_, options, expected) => {
  const { state, take } = await scene(options)
  await take(path, 1n, JSON.stringify({ photo }))
  expect(await isShown(state, { kind: 'attachment', file, path })).toBe(expected)
})

test('a row-level permission reaches a file only through its own entries that refer to it', async () => {
  const { state, values } = await scene()
  await values.set('visits/other', { carer: 'bob', photo })
  await values.set('visits/plain', { carer: 'ada' })
  expect(await pathsWith(state, file, scopes)).toEqual([])
  await values.set(path, { carer: 'ada', photo })
  expect(await pathsWith(state, file, scopes)).toEqual([path])
})

test('a read filter that throws leaves no path to a file', async () => {
  const { state, values } = await scene({ filters: { 'visits/*': { read: refuse } } })
  await values.set(path, { carer: 'ada', photo })
  expect(await pathsWith(state, file, scopes)).toEqual([])
})
