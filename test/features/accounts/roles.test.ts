import { expect, test } from 'vitest'
import type { Roles } from '../../../src/index.ts'
import { tokenFileWith, OPERATOR, ROLES, signUp, startApp } from './scene.ts'

const { admin, ...ofApp } = ROLES
const roles = ofApp as Roles

test('with the option roles, accounts need no token file, and nobody else has access', async () => {
  const app = await startApp({}, { roles, tokenFile: undefined })
  const ada = await (await signUp(app, 'ada')).signIn()
  const trip = await ada.newTrip('alps')
  const paths = [`users/${ada.id}/note`, `trips/${trip}/stops/1`, 'users/bob/note']
  expect(await Promise.all(paths.map((path) => ada.write(path)))).toEqual([200, 200, 403])
  expect((await fetch(`${app.url}/users/${ada.id}/note`)).status).toBe(401)
})

test("a token file adds an operator's token to those roles", async () => {
  const app = await startApp({}, { roles, tokenFile: tokenFileWith({ roles: { admin } }) })
  const ada = await (await signUp(app, 'ada')).signIn()
  await ada.write()
  const headers = { authorization: `Bearer ${OPERATOR}` }
  expect((await fetch(`${app.url}/users/${ada.id}/note`, { headers })).status).toBe(200)
})

test('a token file may repeat a role of the option', async () => {
  const app = await startApp(
    {},
    { roles, tokenFile: tokenFileWith({ roles: { ...roles, admin } }) },
  )
  await (await (await signUp(app, 'ada')).signIn()).write()
})

test('a node refuses a role that is defined in two ways, or wrongly', async () => {
  const other = { user: [{ verbs: ['read'] }] } as const
  await expect(startApp({}, { roles: other })).rejects.toThrow("defines 'user' differently")
  const wrong = { user: [{ verbs: ['raed'] }] } as never
  await expect(startApp({}, { roles: wrong, tokenFile: undefined })).rejects.toThrow(
    /'roles'.*verbs/,
  )
})
