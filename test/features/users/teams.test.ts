import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { Parts, type SharedUserList } from '../../../src/features/users/places.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { checkTokenFile, parseTokenFile } from '../../../src/server/tokens/token-file.ts'
import { run } from '../../cli/in-process.ts'
import {
  account,
  bearer,
  officeWith,
  ROLES,
  shopOf,
  signedIn,
  statusWith,
  TEAM_ROLES,
  tokenFileWith,
  tokenOf,
} from './fleet.ts'
import { AdminApi, TOKENS } from './managed.ts'

test('the admin API grants a new team, and a disconnected follower enforces it', async () => {
  const people = [
    await account('ada', '**', 'editor:red'),
    await account('bob', undefined, 'editor:red'),
  ]
  const { office } = await officeWith(
    { roles: TEAM_ROLES, people, tokens: TOKENS },
    { managePeople: true },
  )
  const api = new AdminApi(office)
  const { shop, line } = await shopOf(office, 'depot')
  expect(await api.list()).toMatchObject({
    roles: Object.keys(ROLES),
    teamRoles: ['editor', 'viewer'],
  })
  const grant = async (role: string, headers = {}) =>
    (await api.call('PATCH', 'people/ada', { roles: [role] }, headers)).status
  expect(await grant('editor:red', bearer(await signedIn(office, 'bob')))).toBe(403)
  expect(await grant('editor:*')).toBe(400)
  expect(await grant('viewer:blue')).toBe(200)
  await api.delivered()
  line.cut()
  const token = await signedIn(shop, 'ada')
  expect(await statusWith(shop, token, 'teams/blue/*')).toBe(200)
  expect(await statusWith(shop, token, 'teams/red/*')).toBe(403)
})

test('person change adds and removes single roles, and changes nothing after a mistake', async () => {
  const { path } = await tokenFileWith({
    roles: TEAM_ROLES,
    people: [await account('ada', undefined, 'editor:red')],
  })
  const change = (flags: string) =>
    run(['person', 'change', 'ada', ...flags.split(' '), '--token-file', path])
  const held = async () => parseTokenFile(await readFile(path, 'utf8')).people![0]!.roles
  for (const [flags, why] of [
    ['--add-role reader --remove-role editor:Red', "has no role 'editor:Red'"],
    ['--remove-role editor:red', 'needs a role'],
    ['--role editor:red,editor:blue', 'each role separately'],
    ['--add-role editor', 'needs a team'],
  ] as const) {
    const { code, stderr } = await change(flags)
    expect(code).not.toBe(0)
    expect(stderr).toContain(why)
  }
  expect((await change('--add-role viewer:blue --add-role editor:red')).stderr).not.toContain(
    'Note',
  )
  expect(await held()).toEqual(['editor:red', 'viewer:blue'])
  await change('--remove-role editor:red')
  expect(await held()).toEqual(['viewer:blue'])
})

test('a command mentions old nodes only if it changes what they may have granted', async () => {
  const { path } = await tokenFileWith({
    roles: TEAM_ROLES,
    people: [
      await account('ada', undefined, 'editor:red'),
      await account('bob', undefined, 'reader'),
    ],
  })
  for (const [command, isNoted] of [
    ['token add till --read prices/*', false],
    ['person change ada --role editor:blue', false],
    ['person change bob --add-role editor:blue', true],
    ['person remove bob', true],
    ['token remove till', true],
  ] as const) {
    const { code, stderr } = await run([...command.split(' '), '--token-file', path])
    expect([code, stderr.includes('0.5.0 or older ignores')], command).toEqual([0, isNoted])
  }
})

test('an old follower gets no part of a permission on a set', () => {
  const plain = { verbs: ['read'], paths: ['tasks/*'], where: { open: true } }
  const onSet = { 'teams:keys': { has: 'red' } }
  const rights = [plain, { ...plain, where: onSet }, { ...plain, where: { n: 1, $or: [onSet] } }]
  const tokens = [{ name: 'till', at: ['**'], roles: ['editor:red'], rights }]
  const parts = new Parts({ roles: { 'editor:red': rights }, tokens }, machineEnv.hash)
  const old = { place: 'north', lacksSets: true }
  expect(JSON.parse(parts.textOf(old))).toMatchObject({
    roles: { 'editor:red': [plain] },
    tokens: [{ rights: [plain] }],
  })
  expect([parts.omitsSets(old), parts.omitsSets({ place: old.place })]).toEqual([true, false])
})

test("an old follower gets its permissions without the verb 'publish', and its leader knows", () => {
  const rights = [{ verbs: ['publish'] }, { verbs: ['monitor', 'publish'] }]
  const parts = new Parts({ tokens: [{ name: 'sensor', at: ['**'], rights }] }, machineEnv.hash)
  const [old, current] = [{ place: 'north' }, { place: 'north', knowsPublish: true }]
  expect(JSON.parse(parts.textOf(old))).toMatchObject({
    tokens: [{ rights: [{ verbs: ['monitor'] }] }],
  })
  expect([parts.omitsPublish(old), parts.omitsPublish(current)]).toEqual([true, false])
})

test('an old follower gets a valid list with all plain roles, also through a region', async () => {
  const teams = Array.from({ length: 1001 }, (_, n) => `editor:${n}`)
  const user = await account('clerk', '**', 'shop:clerk')
  const token = (name: string) => ({
    name,
    token: tokenOf(name),
    at: ['**'],
    roles: ['editor:1000'],
  })
  const list = {
    roles: Object.fromEntries(['shop:clerk', ...teams].map((name) => [name, []])),
    people: [
      ...teams.map((name) => ({ ...user, name, roles: [name] })),
      { ...user, roles: ['editor:1000', 'shop:clerk'] },
    ],
    tokens: [token('bare'), { ...token('till'), rights: ROLES['reader'] }],
  }
  const ofRegion = JSON.parse(
    new Parts(list, machineEnv.hash).textOf({ place: 'north' }),
  ) as SharedUserList
  for (const parts of [list, ofRegion].map((each) => new Parts(each, machineEnv.hash))) {
    const old = { place: 'north/old', limitsRoles: true }
    const { roles, people, tokens } = JSON.parse(parts.textOf(old)) as SharedUserList
    checkTokenFile({ roles, people, tokens })
    expect(people!.map((each) => each.roles!.join())).toEqual([
      ...teams.slice(0, 999),
      'shop:clerk',
    ])
    expect(tokens!.map(({ name }) => name)).toEqual(['till'])
    expect([parts.omitsRoles(old), parts.omitsRoles({ place: old.place })]).toEqual([true, false])
  }
})
