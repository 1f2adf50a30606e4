import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { genericOAuth } from 'better-auth/plugins/generic-oauth'
import { expect, onTestFinished, test } from 'vitest'
import { startApp, Visitor } from '../scene.ts'
import { importUsers, OLD, shown, userNamed } from './scene.ts'

/** Starts an app whose OAuth provider takes everybody for Ada. */
async function startAppWithProvider(hasPasswords = true) {
  const profile = { id: '7', sub: '7', name: 'Ada', email: 'ada@example.com', email_verified: true }
  const provider = createServer(({ url }, response) => {
    response.setHeader('content-type', 'application/json')
    response.end(JSON.stringify(url === '/token' ? { access_token: 'a' } : profile))
  }).listen(0, '127.0.0.1')
  await once(provider, 'listening')
  onTestFinished(() => provider[Symbol.asyncDispose]())
  const url = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`
  const company = {
    providerId: 'company',
    clientId: 'app',
    clientSecret: 'secret',
    authorizationUrl: `${url}/ask`,
    tokenUrl: `${url}/token`,
    userInfoUrl: `${url}/me`,
  }
  const plugins = [genericOAuth({ config: [company] })]
  return startApp({ plugins, emailAndPassword: { enabled: hasPasswords } })
}

/** Resolves to the address at which the sign-in ends. */
async function signInByOAuth(visitor: Visitor): Promise<string | null> {
  const body = { provider: 'company', callbackURL: '/trips' }
  const { url } = await visitor.must<{ url: string }>('sign-in/social', body)
  const state = new URL(url).searchParams.get('state')!
  return (await visitor.call(`callback/company?code=a&state=${state}`)).headers.get('location')
}

test.for([true, false])(
  'an unverified user signs in by OAuth after the link, which drops the password (passwords: %s)',
  async (hasPasswords) => {
    const app = await startAppWithProvider(hasPasswords)
    await importUsers(app, [userNamed('ada', { emailVerified: false })])
    const ada = new Visitor(app, 'ada')
    expect(await signInByOAuth(ada)).toContain('error=account_not_linked')
    expect(await signInByOAuth(ada)).toContain('error=account_not_linked')
    expect(await shown(app, 'ada')).toMatchObject({ emailVerified: false })
    expect(app.links.get(ada.email)).toContain('callbackURL=%2Ftrips')

    expect(await ada.openLink()).not.toHaveProperty('error')
    expect(await signInByOAuth(ada)).toBe('/trips')
    expect((await ada.fetchToken()).id).toBe('ada')
    expect(await new Visitor(app, 'ada').tryPassword(OLD)).toBe(hasPasswords ? 401 : 400)
  },
)

test('a verified user signs in by OAuth without a mail', async () => {
  const app = await startAppWithProvider()
  await importUsers(app, [userNamed('ada')])
  expect([await signInByOAuth(new Visitor(app, 'ada')), app.links.size]).toEqual(['/trips', 0])
})
