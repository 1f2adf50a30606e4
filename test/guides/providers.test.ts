import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { ClientOptions } from '../../src/client.ts'
import { scratchDir } from '../cli/command.ts'
import { connected } from '../client/connected.ts'
import { NOWHERE } from '../client/offline/tablet.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { runningNode } from '../server/running.ts'
import { blocks } from './blocks.ts'

const PAGE = 'docs/reference/identity-providers.md'
const TOKEN = 'ada-0123456789abcdef'

type Situation = 'signed in' | 'offline' | 'signed out'

/** Answers like a provider's library: with the result, with a failure of the network, or as after a sign-out. */
async function answer<T>(situation: Situation, result: T, signedOut: () => T): Promise<T> {
  if (situation === 'offline') throw new TypeError('Failed to fetch')
  return situation === 'signed in' ? result : signedOut()
}

const throwing = (fields: object) => (): never => {
  throw Object.assign(new Error('sign in'), fields)
}

/** Stand-ins for the libraries, which need a browser and an account at their provider. */
const PROVIDERS: Record<string, (situation: Situation) => unknown[]> = {
  Auth0: (situation) => [
    { getTokenSilently: () => answer(situation, TOKEN, throwing({ error: 'login_required' })) },
  ],
  'Auth0 with a limit on the session': (situation) => [
    { getTokenSilently: () => answer<string | undefined>(situation, TOKEN, () => undefined) },
  ],
  Clerk: (situation) => [
    {
      load: () => Promise.resolve(),
      session: situation !== 'signed out' && {
        getToken: () => Promise.resolve(situation === 'offline' ? null : TOKEN),
      },
    },
  ],
  'Clerk when it is down': (situation) => [
    {
      load: () => Promise.resolve(vi.stubGlobal('navigator', { onLine: true })),
      status: situation === 'offline' ? 'degraded' : 'ready',
      session: situation === 'signed in' && { getToken: () => Promise.resolve(TOKEN) },
    },
  ],
  Cognito: (situation) => [
    () => answer<object>(situation, { tokens: { idToken: TOKEN } }, () => ({})),
  ],
  'Cognito with a removed user': (situation) => [
    () =>
      answer(
        situation,
        { tokens: { idToken: TOKEN } },
        throwing({ name: 'UserNotFoundException' }),
      ),
  ],
  Entra: (situation) => [
    {
      initialize: () => Promise.resolve(),
      // Only the app makes an account the active one.
      getActiveAccount: () => null,
      getAllAccounts: () => (situation === 'offline' ? [] : [{}]),
      acquireTokenSilent: () =>
        answer(
          situation,
          { accessToken: TOKEN },
          throwing({ name: 'InteractionRequiredAuthError' }),
        ),
    },
  ],
  Keycloak(situation) {
    const keycloak = {
      authenticated: false,
      token: TOKEN,
      updateToken: () => answer(situation, false, throwing({ response: { status: 400 } })),
    }
    const init = (resolve: (value: unknown) => void) =>
      resolve(Promise.resolve().then(() => (keycloak.authenticated = true)))
    // Ends only once the recipe waits for it.
    return [keycloak, { then: init }]
  },
}

async function importRecipe() {
  const { code } = blocks.find(({ page, file }) => page === PAGE && file === 'token.js')!
  const file = join(scratchDir(), 'token.mjs')
  writeFileSync(file, code.replace(/^import .*/, "const SAME_USER = Symbol.for('skerry.sameUser')"))
  return (await import(pathToFileURL(file).href)) as Record<
    string,
    (...given: unknown[]) => unknown
  >
}

test.each(Object.keys(PROVIDERS))(
  'the recipe for %s starts offline, and shows nothing after a sign-out',
  async (name) => {
    const recipe = await importRecipe()
    const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read'] }] })
    const node = await runningNode({ tokenFile })
    await node.state.set('diary', 'private')
    const directory = scratchDir()
    vi.stubGlobal('localStorage', {})
    onTestFinished(() => void vi.unstubAllGlobals())
    async function readDiary(situation: Situation) {
      vi.stubGlobal('navigator', { onLine: situation !== 'offline' })
      const getToken = recipe[`from${name.split(' ')[0]}`]!(...PROVIDERS[name]!(situation))
      const token = recipe['startingOffline']!(getToken) as NonNullable<ClientOptions['token']>
      const url = situation === 'offline' ? NOWHERE : node.url
      const client = connected(url, { offline: 'app', directory, token })
      const result = await client.get('diary').then(
        (entry) => entry?.data,
        ({ code }: { code: string }) => code,
      )
      await client.close()
      return result
    }
    expect(await readDiary('signed in')).toBe('private')
    expect(await readDiary('offline')).toBe('private')
    expect(await readDiary('signed out')).toMatch(/^SKERRY_(OFFLINE|UNAUTHENTICATED)$/)
    expect(await readDiary('offline')).toBe('SKERRY_TOKEN_FAILED')
  },
)
