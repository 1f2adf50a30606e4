import { writeFile } from 'node:fs/promises'
import { decodeJwt } from 'jose'
import { expect, test } from 'vitest'
import { editAccounts } from '../../../src/features/users/server/accounts/files.ts'
import { run } from '../../cli/in-process.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { account, bearer, officeWith, signedIn, TEAM_ROLES, tokenOf } from './fleet.ts'

const [ada, bob] = [await account('ada'), await account('bob')]

async function managedOffice(more = {}) {
  const tokens = [{ name: 'root', token: tokenOf('root'), roles: ['operator'] }]
  const made = await officeWith(
    { roles: TEAM_ROLES, people: [ada, bob], tokens, ...more },
    { managePeople: true },
  )
  const { url } = made.office
  const manage = async (method: string, at = '', body?: object) => {
    const request = {
      method,
      headers: bearer(tokenOf('root')),
      ...(body && { body: JSON.stringify(body) }),
    }
    expect((await fetch(`${url}/_skerry/people${at}`, request)).ok).toBe(true)
  }
  const refusalOf = async (token: string) => {
    // The admin API makes the node read its file at once.
    await manage('GET')
    const answer = await fetch(`${url}/sales/*`, { headers: bearer(token) })
    return [answer.status, ((await answer.json()) as { reason?: string }).reason]
  }
  return { ...made, manage, refusalOf }
}

test.each([{}, { anonymous: [{ verbs: ['read'], paths: ['news/*'] }] }])(
  'a device learns that its user was removed, and keeps its data: %j',
  async (more) => {
    const { office, manage } = await managedOffice(more)
    const client = connected(office.url, { token: await signedIn(office, 'bob'), offline: true })
    await client.set('sales/1', 1)
    await client.sync.caughtUp()
    await manage('DELETE', '/bob')
    await expect
      .poll(() => client.sync.state.lastError?.refusal)
      .toMatchObject({ status: 401, code: 'SKERRY_UNAUTHENTICATED', reason: 'account-deleted' })
    expect((await client.get('sales/1'))?.data).toBe(1)
    await client.erase()
  },
)

test('only a deliberate removal gives that reason, to its user, until the id is added again', async () => {
  const { office, path, manage, refusalOf } = await managedOffice()
  const [ofAda, ofBob] = [await signedIn(office, 'ada'), await signedIn(office, 'bob')]
  const plain = [401, undefined]
  const dropAll = () => editAccounts(path, (all) => (all.file = { ...all.file, people: [] }))
  await manage('POST', '/ada/invite', { revokePassword: true })
  await run(['person', 'remove', 'bob', '--token-file', path])
  expect(await refusalOf(ofBob)).toEqual([401, 'account-deleted'])
  expect(await refusalOf(ofAda)).toEqual(plain)
  const renamed = Buffer.from(JSON.stringify({ ...decodeJwt(ofAda), sub: 'bob' }))
  expect(await refusalOf(ofAda.replace(/\..*\./, `.${renamed.toString('base64url')}.`))).toEqual(
    plain,
  )
  await editAccounts(path, (all) => all.add({ ...bob, id: 'bob', password: ada.password }))
  expect(await refusalOf(ofBob)).toEqual(plain)
  await dropAll()
  expect([await refusalOf(ofAda), await refusalOf(ofBob)]).toEqual([plain, plain])
  await writeFile(`${path}.state`, '{')
  expect((await fetch(`${office.url}/sales/*`, { headers: bearer(ofBob) })).status).toBe(401)
})

test('reads right after a change of role wait for the new connection', async () => {
  const { office, manage } = await managedOffice()
  await office.state.set('teams/red/plan', 'sail')
  const client = connected(office.url, { token: await signedIn(office, 'bob'), offline: true })
  const plans = () => client.list('teams/*/plan', { readable: true })
  await client.sync.caughtUp()
  const read = new Promise((resolve) => {
    const stop = client.sync.subscribe(({ online }) => {
      if (online) return
      stop()
      resolve(Promise.all([client.get('teams/red/plan'), plans()]))
    })
  })
  await manage('PATCH', '/bob', { roles: ['viewer:red'] })
  expect(await read).toMatchObject([{ data: 'sail' }, [{ data: 'sail' }]])
})

test('that wait ends if the new connection does not come', async () => {
  const { office, manage } = await managedOffice()
  let token = signedIn(office, 'bob')
  const client = connected(office.url, { token: () => token, offline: true })
  await client.sync.caughtUp()
  token = new Promise(() => undefined)
  await manage('PATCH', '/bob', { roles: ['viewer:red'] })
  await untilOnline(client, false)
  await expect(client.get('teams/red/plan')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  const plan = client.watch('teams/red/plan')
  await expect.poll(() => plan.unavailable).toBe(true)
})
