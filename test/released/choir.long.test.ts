import { join } from 'node:path'
import { organization } from 'better-auth/plugins/organization'
import { describe, expect, onTestFinished, test } from 'vitest'
import { addAccounts } from '../../src/better-auth.ts'
import { createServer } from '../../src/index.ts'
import { Visitor } from '../features/accounts/scene.ts'
import { freePort } from '../support/free-port.ts'
import { ask, optionsIn, passwordOf, restore, unpack } from './c1dcbf44/setup.ts'

// Opens what 0.9.0 was the first to store: imported users, with the password hashes of other systems.

const FLOS_PASSWORD = passwordOf('flo-anew')

const USERS = {
  ada: { id: '1-ada', teams: { altos: 'owner' } },
  bob: { id: 'auth0|bob', teams: { altos: 'member', basses: 'owner' } },
  cy: { id: '3-cy', teams: { basses: 'member' } },
  dee: { id: '4-dee', teams: {} },
  eva: { id: '5-eva', teams: {} },
}

/** Starts the node with the options that its data was made with. */
async function startChoir(source: 'data' | 'backup') {
  const folder = await unpack('choir')
  const stored = join(folder, source)
  const data = source === 'backup' ? await restore(stored) : stored
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const node = await createServer({ ...optionsIn(folder), id: 'choir', port, data })
  onTestFinished(() => node.close())
  await addAccounts(node, {
    baseURL: url,
    secret: 'fake-secret-of-the-accounts-of-the-choir',
    teamRoles: { owner: ['member'], member: ['member'] },
    emailAndPassword: { enabled: true },
    emailVerification: { sendVerificationEmail: async () => undefined },
    plugins: [organization()],
    rateLimit: { enabled: false },
    logger: { disabled: true },
  })
  await node.listen()
  const visit = (name: string) => new Visitor({ url, links: new Map() }, name)
  return { folder, node, visit }
}

/** Resolves to a user's role in each of their teams. */
async function readTeams(user: Visitor): Promise<Record<string, string>> {
  const teams: Record<string, string> = {}
  for (const { id } of await user.must<{ id: string }[]>('organization/list')) {
    const route = `organization/get-active-member-role?organizationId=${id}`
    teams[id] = (await user.must<{ role: string }>(route)).role
  }
  return teams
}

describe.each(['data', 'backup'] as const)('from the %s', (source) => {
  test('each imported user signs in by their password alone, and has their teams', async () => {
    const { visit } = await startChoir(source)
    for (const [name, expected] of Object.entries(USERS)) {
      const user = visit(name)
      expect(await user.tryPassword(passwordOf('nobody')), name).toBe(401)
      await user.signIn(passwordOf(name))
      expect({ id: user.id, teams: await readTeams(user) }).toEqual(expected)
    }
  })

  test('a suspended user and an unverified one stay out', async () => {
    const { visit } = await startChoir(source)
    const refusals = { gus: 'ACCOUNT_SUSPENDED', hal: 'EMAIL_NOT_VERIFIED' }
    for (const [name, code] of Object.entries(refusals)) {
      const user = visit(name)
      expect(await user.tryPassword(passwordOf('nobody')), name).toBe(401)
      const body = { email: user.email, password: passwordOf(name) }
      expect(await (await user.call('sign-in/email', body)).json()).toMatchObject({ code })
    }
  })

  test('a second import undoes no new password, no departure from a team and no deletion', async () => {
    const { folder, node, visit } = await startChoir(source)
    expect(await ask(node, 'account', 'import', join(folder, 'users.json'))).toMatchObject({
      code: 0,
    })
    expect(await visit('ida').tryPassword(passwordOf('ida'))).toBe(401)
    expect(await visit('flo').tryPassword(passwordOf('flo'))).toBe(401)
    const flo = await visit('flo').signIn(FLOS_PASSWORD)
    expect([flo.id, await readTeams(flo)]).toEqual(['6-flo', {}])
    const listed = await ask(node, 'account', 'list')
    expect(new Set(listed.stdout.match(/\w+@example\.com/g)).size).toBe(8)
  })
})
