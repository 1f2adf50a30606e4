import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair } from 'jose'
import Provider from 'oidc-provider'
import { expect, onTestFinished, test } from 'vitest'
import type { ClaimRule } from '../../../src/server/tokens/schema.ts'
import { connected } from '../../client/connected.ts'
import { officeWith, statusWith } from '../../features/users/fleet.ts'
import { read } from '../../repo/sources.ts'

// A real OpenID provider issues the tokens, and the rules are those that the guide prints.

const AUDIENCE = 'urn:board'
const CLIENT = { client_id: 'board', client_secret: 'the secret of the board' }

/** Starts a provider, and a node that trusts it. `issue` fetches an access token with these further claims. */
async function started() {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { privateKey } = await generateKeyPair('RS256', { extractable: true })
  let extra = {}
  const handle = new Provider(issuer, {
    clients: [
      {
        ...CLIENT,
        grant_types: ['client_credentials'],
        token_endpoint_auth_method: 'client_secret_post',
        redirect_uris: [],
        response_types: [],
      },
    ],
    jwks: { keys: [await exportJWK(privateKey)] },
    cookies: { keys: ['the key of the cookies'] },
    ttl: { ClientCredentials: 600 },
    extraTokenClaims: () => extra,
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        getResourceServerInfo: () => ({ scope: '', accessTokenFormat: 'jwt' }),
      },
    },
  }).callback()
  server.on('request', (request, response) => void handle(request, response))
  const discovery = await fetch(`${issuer}/.well-known/openid-configuration`)
  const urls = (await discovery.json()) as { jwks_uri: string; token_endpoint: string }
  const issue = async (claims: object, resource = AUDIENCE): Promise<string> => {
    extra = claims
    const body = new URLSearchParams({ ...CLIENT, grant_type: 'client_credentials', resource })
    const answer = await fetch(urls.token_endpoint, { method: 'POST', body })
    expect(answer.status).toBe(200)
    return ((await answer.json()) as { access_token: string }).access_token
  }
  const rows = read('docs/reference/identity-providers.md').matchAll(
    /\| `([\w:]+)` \| `(\{.*?\})` \|/g,
  )
  const claims = Array.from(rows, ([, role, when]) => ({
    role: role!,
    when: JSON.parse(when!) as ClaimRule['when'],
  }))
  const { office } = await officeWith(
    { roles: { editor: [{ verbs: ['read'], paths: ['teams/{team}/**'] }] }, claims },
    { jwt: { jwks: urls.jwks_uri, issuer, audience: AUDIENCE } },
  )
  return { office, issue }
}

test('tokens in the shapes of Keycloak, Auth0, Entra, Cognito and Clerk open only their team', async () => {
  const { office, issue } = await started()
  for (const claims of [
    { groups: ['/teams/support', '/teams/design/editors'] },
    { organization: ['design'] },
    { organization: { design: { id: 'support' } } },
    { realm_access: { roles: ['offline_access', 'editor-design'] } },
    { org_id: 'design', 'https://board.example/roles': ['Editor'] },
    { roles: ['Task.Write'], tid: 'support' },
    { groups: ['GROUP-ID'] },
    { 'cognito:groups': ['design'] },
    { v: 2, sts: 'active', o: { id: 'design', slg: 'support', rol: 'admin' } },
  ]) {
    const token = await issue(claims)
    const statuses = ['design', 'support'].map((team) =>
      statusWith(office, token, `teams/${team}/*`),
    )
    expect(await Promise.all(statuses), JSON.stringify(claims)).toEqual([200, 403])
  }
  const pending = await issue({ v: 2, sts: 'pending', o: { id: 'design', rol: 'admin' } })
  expect(await statusWith(office, pending, 'teams/design/*')).toBe(403)
  for (const token of [
    await issue({ organization: ['design'] }, 'urn:another-app'),
    await issue({ organization: ['design'], _claim_names: { groups: 'src1' } }),
  ])
    expect(await statusWith(office, token, 'teams/design/*')).toBe(401)
})

test('a change of teams at the provider reaches a device with refreshUser()', async () => {
  const { office, issue } = await started()
  for (const team of ['design', 'support']) await office.state.set(`teams/${team}/note`, team)
  let token = await issue({ organization: ['design'] })
  const client = connected(office.url, { token: () => token, offline: true, keep: ['teams/*/*'] })
  const shown = async () => [
    client.sync.state.roles,
    (await client.list('teams/*/*', { readable: true })).map(({ data }) => data),
  ]
  await expect.poll(shown).toEqual([['editor:design'], ['design']])
  token = await issue({ organization: ['support'] })
  await client.refreshUser()
  await expect.poll(shown).toEqual([['editor:support'], ['support']])
})
