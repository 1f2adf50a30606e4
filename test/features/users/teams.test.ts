import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { parseTokenFile } from '../../../src/server/tokens/token-file.ts'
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
