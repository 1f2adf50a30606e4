import { randomUUID } from 'node:crypto'
import { addAccounts } from '../features/accounts/server/add.ts'
import type { AccountOptions } from '../features/accounts/server/options.ts'
import type { Server } from '../server/server.ts'
import type { AccountSession } from './account-session.ts'

/** Better Auth needs its address before the node has a port. No request goes there. */
const BASE_URL = 'http://127.0.0.1'
const ROUTES = '/_skerry/auth/'

const toEmail = (name: string) => `${name.toLowerCase().replaceAll(' ', '.')}@example.com`

/** Adds an app's accounts to a node, and plays the browsers of its users. */
export async function addTestAccounts(node: Server, given: Partial<AccountOptions>) {
  const password = randomUUID()
  const links = new Map<string, string>()
  await addAccounts(node, {
    ...given,
    baseURL: BASE_URL,
    secret: randomUUID(),
    // All users have one address, and Better Auth counts across the nodes of a process.
    rateLimit: { enabled: false },
    // Without background tasks, a mail is sent before its request is answered.
    advanced: { ...given.advanced, backgroundTasks: undefined },
    emailAndPassword: { ...given.emailAndPassword, enabled: true },
    emailVerification: {
      ...given.emailVerification,
      sendOnSignUp: true,
      sendVerificationEmail: async ({ user, url }) => void links.set(user.email, url),
    },
  })

  async function signIn(name: string, callAuth = openBrowser(node)): Promise<AccountSession> {
    const email = toEmail(name)
    if (!(await callAuth('get-session'))) await callAuth('sign-in/email', { email, password })
    const { token, user } = await callAuth<{ token: string; user: { id: string } }>('skerry-token')
    return { id: user.id, email, password, token, callAuth }
  }

  async function signUp(name: string, fields?: object): Promise<AccountSession> {
    const email = toEmail(name)
    const callAuth = openBrowser(node)
    await callAuth('sign-up/email', { ...fields, name, email, password })
    await callAuth(links.get(email)!.slice(BASE_URL.length + ROUTES.length))
    return signIn(name, callAuth)
  }

  return { signUp, signIn }
}

/** Returns a `callAuth` with cookies of its own. */
function openBrowser(node: Server): AccountSession['callAuth'] {
  const cookies = new Map<string, string>()
  return async <Answer>(route: string, body?: object) => {
    const cookie = [...cookies.values()].join('; ')
    const response = await fetch(node.url + ROUTES + route, {
      // Better Auth takes the referrer for the origin. The node would refuse an `origin` without its port.
      headers: { cookie, referer: BASE_URL, 'content-type': 'application/json' },
      redirect: 'manual',
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
    for (const line of response.headers.getSetCookie())
      cookies.set(line.split('=')[0]!, line.split(';')[0]!)
    const { status } = response
    const text = await response.text()
    const answer: unknown = text ? JSON.parse(text) : undefined
    if (status < 400) return answer as Answer
    const error = new Error(`Better Auth answers '${route}' with ${status}: ${text}`)
    throw Object.assign(error, { status, code: (answer as { code?: string } | undefined)?.code })
  }
}
