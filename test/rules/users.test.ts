import { Ajv } from 'ajv'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { adminOperations } from '../../src/features/users/server/admin/operations.ts'
import { bearer, officeWith, account, signedIn } from '../features/users/fleet.ts'
import { AdminApi, managedOffice, TOKENS } from '../features/users/managed.ts'

// Each route of user management has a limit, answers as described, shows no hash, and changes nothing when it refuses.

const ada = await account('ada', 'north/*')

/** For each route, the limit of its body and a valid one. */
const ROUTES: Record<string, [maxBytes?: number, body?: (code: string) => object]> = {
  'GET /_skerry/people': [],
  'POST /_skerry/people': [65_536, () => ({ name: 'bob', roles: ['reader'] })],
  'PATCH /_skerry/people/:id': [65_536, () => ({ roles: ['reader'] })],
  'DELETE /_skerry/people/:id': [65_536],
  'POST /_skerry/people/:id/invite': [65_536, () => ({})],
  'POST /_skerry/people/:id/unlock': [65_536],
  'POST /_skerry/invitation': [8192, (code) => ({ code })],
  'POST /_skerry/password': [8192, (code) => ({ code, password: 'a secret one' })],
}

test('each route is in the table', () => {
  expect(Object.keys(adminOperations)).toEqual(Object.keys(ROUTES))
})

describe.each(Object.entries(ROUTES))('%s', (route, [maxBytes, bodyOf]) => {
  const [method, target] = route.replace(':id', 'ada').split(' /_skerry/') as [string, string]

  test('is off by default', async () => {
    const { office } = await officeWith({ people: [ada], tokens: TOKENS })
    expect((await new AdminApi(office).call(method, target, bodyOf?.(''))).text).toContain(
      'SKERRY_USERS_UNMANAGED',
    )
  })

  test('answers as described at its limit, uncached and without a hash', async () => {
    const { api } = await managedOffice([ada])
    const body = bodyOf && JSON.stringify(bodyOf(await api.invite('ada'))).padEnd(maxBytes!)
    const { status, text, headers } = await api.call(method, target, body)
    const schema = adminOperations[route]!.answers[status]
    expect(schema === null || new Ajv().validate(schema as object, JSON.parse(text)), text).toBe(
      true,
    )
    expect(headers.get('cache-control')).toBe('no-store')
    expect(text).not.toMatch(/scrypt|[\w+/]{43}/)
  })

  test('refuses bad input and an outdated file, and changes nothing', async () => {
    const { api, path, change } = await managedOffice([ada])
    const code = await api.invite('ada')
    const body = bodyOf?.(code)
    const files = () => Promise.all([path, `${path}.state`].map((file) => readFile(file, 'utf8')))
    const expectRefusal = async (expected: number, sent: unknown, headers = {}) => {
      const before = await files()
      const { status, text } = await api.call(method, target, sent, headers)
      expect([status, text.includes('secret'), await files()]).toEqual([expected, false, before])
    }
    if (maxBytes) await expectRefusal(413, '{}'.padEnd(maxBytes + 1))
    for (const bad of body ? ['secret', 'null', [], { ...body, place: 'secret' }] : [])
      await expectRefusal(400, bad)
    if (route.includes(':id')) await expectRefusal(412, body, { 'if-match': '"other"' })
    await change({ revision: 1 })
    await expectRefusal(503, body)
  })
})

test('at most 32 edits wait, and those of an administrator who is removed meanwhile fail', async () => {
  const { office, api, path, change } = await managedOffice([
    ada,
    await account('boss', undefined, 'operator'),
  ])
  const headers = bearer(await signedIn(office, 'boss'))
  await writeFile(`${path}.lock`, '')
  const edits = Array.from({ length: 33 }, () =>
    api.call('DELETE', 'people/ada', undefined, headers),
  )
  expect((await Promise.race(edits)).text).toContain('32 changes are waiting')
  await change({ people: [ada] })
  await api.list()
  await rm(`${path}.lock`)
  expect(new Set((await Promise.all(edits)).map(({ status }) => status))).toEqual(
    new Set([401, 503]),
  )
  expect((await api.list()).people).toMatchObject([{ name: 'ada' }])
})
