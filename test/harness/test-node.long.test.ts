import { readdirSync } from 'node:fs'
import { organization } from 'better-auth/plugins/organization'
import { expect, test } from 'vitest'
import { defineModel } from '../../src/client.ts'
import { defineRoles } from '../../src/index.ts'
import { startTestNode } from '../../src/testing.ts'
import { scratchDir } from '../cli/command.ts'

const model = defineModel({ 'teams/{team}/notes/*': { type: {} as { text: string }, keep: true } })
const roles = defineRoles(model, {
  member: [{ verbs: ['read', 'write'], paths: ['teams/{team}/notes/*'] }],
})
const NOTE = { text: 'Hello' }

test("users may have the roles of the node's option", async () => {
  await using world = await startTestNode({ model, roles }, { users: { ada: ['member:a'] } })
  const { client } = world.users.ada
  await client.set('teams/a/notes/1', NOTE)
  await expect(client.set('teams/b/notes/1', NOTE)).rejects.toMatchObject({ status: 403 })
  expect(await world.state.list('teams/*/notes/*')).toHaveLength(1)
})

test('a role that nothing defines is refused, and so are a misspelt option and a sign-up without accounts', async () => {
  await expect(startTestNode({}, { users: { ada: ['member:a'] } })).rejects.toThrow('member')
  await expect(startTestNode({ fliters: {} } as object)).rejects.toThrow('fliters')
  await using world = await startTestNode({})
  await expect(world.signUp('ada')).rejects.toThrow("pass 'accounts'")
})

test("a test node leaves the app's files, port and leader alone, and keeps its rules", async () => {
  await using real = await startTestNode({})
  const { url } = real.node
  const folder = scratchDir()
  await using world = await startTestNode({
    data: `${folder}/data`,
    port: Number(new URL(url).port),
    app: `${folder}/dist`,
    tokenFile: `${folder}/tokens.json`,
    backup: { to: `${folder}/bucket` },
    backupDir: `${folder}/backups`,
    leader: url,
    peer: url,
    webhooks: { all: { path: 'notes/*', url, secretFile: `${folder}/secret` } },
    filters: { 'notes/*': { schema: { type: 'object' } } },
  })
  await world.state.set('notes/1', NOTE)
  await expect(world.state.set('notes/2', [])).rejects.toThrow('schema')
  expect((await fetch(`${world.node.url}/notes/1`)).status).toBe(401)
  expect(world.node.status().sync).toMatchObject({ leader: undefined, links: [] })
  await world.close()
  expect(readdirSync(folder)).toEqual([])
})

test('a user signs up, starts a team, writes offline, and signs in on another device', async () => {
  const verified: string[] = []
  const accounts = {
    baseURL: 'https://app.example',
    teamRoles: { owner: ['member'] },
    plugins: [organization()],
    emailAndPassword: { enabled: true },
    emailVerification: {
      sendVerificationEmail: () => Promise.reject(new Error('a real mail was sent')),
      afterEmailVerification: async ({ email }: { email: string }) => void verified.push(email),
    },
  }
  await using world = await startTestNode({ model, roles }, { accounts })
  const ada = await world.signUp('Ada')
  expect(verified).toEqual(['ada@example.com'])
  const team = { name: 'Crew', slug: 'crew' }
  const { id } = await ada.callAuth<{ id: string }>('organization/create', team)
  const taken = { status: 400, code: 'ORGANIZATION_ALREADY_EXISTS' }
  await expect(ada.callAuth('organization/create', team)).rejects.toMatchObject(taken)

  await ada.disconnect()
  await ada.client.set(`teams/${id}/notes/1`, NOTE)
  await ada.reload()
  const phone = await world.signIn('Ada')
  expect(phone.id).toBe(ada.id)
  expect(await phone.client.get(`teams/${id}/notes/1`)).toBeNull()
  await ada.reconnect()
  await phone.disconnect()
  expect((await phone.client.get(`teams/${id}/notes/1`))?.data).toEqual(NOTE)
})
