import { readFile, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { run } from '../../cli/in-process.ts'
import { admitted, passwordOf, account, shopOf, signedIn, statusWith, trySignIn } from './fleet.ts'
import { AdminApi, managedOffice } from './managed.ts'

const HOUR_NS = 3_600_000_000_000n
const [ada, eve] = [await account('ada', 'north/*'), await account('eve')]

test('an invitation works once and at the leader only, and no follower learns of it', async () => {
  const { office, api, path } = await managedOffice([])
  const { shop } = await shopOf(office, 'depot')
  const words = `person invite ada --role cashier --at north/* --office ${office.url} --token-file ${path}`
  const [page, code = ''] = (await run(words.split(' '))).stdout.trim().split('#')
  expect([page, code.length]).toEqual([`${office.url}/_skerry/password`, 32])
  await api.delivered()
  const state = await readFile(`${path}.state`, 'utf8')
  const notes = Buffer.concat((await shop.store.notes('')).map(({ value }) => value)).toString()
  expect(notes).toContain('ada')
  expect(notes).not.toContain(/"sha256": "(\w+)"/.exec(state)![1])
  expect(state + notes).not.toContain(code)
  expect(await new AdminApi(shop).redeem(code, 'ada')).toBe(404)
  expect((await Promise.all([1, 2].map(() => api.redeem(code, 'ada')))).sort()).toEqual([200, 410])
  await api.delivered()
  expect(await admitted(shop, ['ada'])).toEqual(['ada'])
  await writeFile(`${path}.state`, state)
  expect(await api.redeem(code, 'ada'), 'after a restore of the state').toBe(410)
})

test('an invitation ends with its time, a newer one, or its user', async () => {
  let hours = 0n
  const env = { ...machineEnv, now: () => machineEnv.now() + hours * HOUR_NS }
  const { api } = await managedOffice([ada], {}, env)
  const statusOf = async (code: string) => (await api.call('POST', 'invitation', { code })).status
  const [replaced, code] = [await api.invite('ada'), await api.invite('ada')]
  const statuses = []
  for (hours of [71n, 73n, -2n, 0n]) statuses.push(await statusOf(code))
  expect([statuses, await statusOf(replaced)]).toEqual([[200, 410, 410, 200], 410])
  await api.call('DELETE', 'people/ada')
  await api.add('ada')
  expect(await api.redeem(code, 'ada')).toBe(410)
})

test('an old password and its sessions last until the invitation is used, unless revoked', async () => {
  const { office, api } = await managedOffice([eve, await account('bob')])
  const tokens = [await signedIn(office, 'eve'), await signedIn(office, 'bob')]
  const statuses = () => Promise.all(tokens.map((token) => statusWith(office, token)))
  const code = await api.invite('eve')
  await api.invite('bob', { revokePassword: true })
  expect(await statuses()).toEqual([200, 401])
  await api.redeem(code, 'another')
  expect(await statuses()).toEqual([401, 401])
})

test('a refused password or a broken token file leaves the invitation open', async () => {
  const { api, path } = await managedOffice([ada])
  const code = await api.invite('ada')
  const set = async (password: string) =>
    (await api.call('POST', 'password', { code, password })).text
  expect(await set('4711')).toContain('a PIN is for one place only')
  expect(await set('')).toContain('SKERRY_PASSWORD_INVALID')
  const content = await readFile(path)
  await writeFile(path, '{')
  expect(await set('a long one')).toContain('SKERRY_INTERNAL')
  await writeFile(path, content)
  expect(JSON.parse(await set('a long one'))).toEqual({
    name: 'ada',
    at: ['north/*'],
    allowsPin: false,
  })
})

test('only users of the office may present their old password, and guessing it is slowed', async () => {
  const now = machineEnv.now()
  const { office, api } = await managedOffice(
    [ada, eve, await account('bob')],
    {},
    { ...machineEnv, now: () => now },
  )
  const change = async (name: string, oldPassword = passwordOf(name)) =>
    (await api.call('POST', 'password', { name, oldPassword, password: 'a new one' })).status
  expect([await change('ada'), await change('eve')]).toEqual([401, 200])
  expect((await trySignIn(office, 'eve', 'a new one')).status).toBe(200)
  for (let tries = 0; tries < 5; tries++) expect(await change('bob', 'wrong')).toBe(401)
  expect([await change('bob'), (await trySignIn(office, 'bob')).status]).toEqual([429, 429])
})

test('a used invitation stays invalid after both files are restored and accepted', async () => {
  const { office, api, path } = await managedOffice([])
  const code = await api.add('fay')
  const [tokens, state] = [await readFile(path), await readFile(`${path}.state`)]
  expect(await api.redeem(code, 'fay')).toBe(200)
  await writeFile(path, tokens)
  await writeFile(`${path}.state`, state)
  expect(await api.redeem(code, 'eve')).toBe(503)
  const revision = String(office.status().people!.missingRevision)
  await run(['person', 'accept', revision, '--token-file', path])
  expect(await api.redeem(code, 'eve')).toBe(410)
})

test("an invitation sets only its own user's password, and ends when that user is removed by hand", async () => {
  const { office, api, change } = await managedOffice([eve, await account('bob')])
  expect(await api.redeem(await api.invite('bob'), 'other')).toBe(200)
  expect(await admitted(office, ['eve', 'bob'])).toEqual(['eve'])
  const code = await api.invite('bob')
  await change({ people: [eve], revision: 1_000_000_000 })
  expect(await api.redeem(code, 'bob')).toBe(410)
})

test('of two changes that present the same old password, one is refused', async () => {
  const { api } = await managedOffice([eve])
  const changes = ['one', 'two'].map((name) =>
    api.call('POST', 'password', {
      name: 'eve',
      oldPassword: passwordOf('eve'),
      password: passwordOf(name),
    }),
  )
  expect((await Promise.all(changes)).map(({ status }) => status).sort()).toEqual([200, 401])
})
