import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { organization, type OrganizationOptions } from 'better-auth/plugins/organization'
import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { type AccountOptions, addAccounts } from '../../../src/better-auth.ts'
import { createServer, type ServerOptions } from '../../../src/index.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { freePort } from '../../support/free-port.ts'

export const SECRET = 'qF3x9LmZ0vT7aBcR5yHk2WnE8uJdP6sGiO4'
export const PASSWORD = 'correct horse battery'
export const OPERATOR = 'the-token-of-the-operator-of-this-node'
export const HASH_MARK = 'hashed-password-'

const WRITE = ['read', 'write', 'delete']
export const ROLES = {
  user: [{ verbs: WRITE, paths: ['users/{sub}/**'] }],
  member: [{ verbs: WRITE, paths: ['trips/{team}/**'] }],
  owner: [{ verbs: WRITE, paths: ['trips/{team}'] }],
  reader: [{ verbs: ['read'], paths: ['**'] }],
  // Better Auth has an organization role of the same name.
  admin: [{ verbs: [...WRITE, 'admin'], paths: ['**'] }],
}

export function tokenFileWith(more: object = {}, path = join(scratchDir(), 'roles.json')): string {
  const tokens = [{ name: 'operator', token: OPERATOR, roles: ['admin'] }]
  writeFileSync(path, JSON.stringify({ roles: ROLES, tokens, ...more }), { mode: 0o600 })
  return path
}

/** A cheap hash that tests can recognise. */
const password = {
  hash: async (text: string) => `${HASH_MARK}${randomUUID()}:${text}`,
  verify: async (given: { hash: string; password: string }) =>
    given.hash.endsWith(`:${given.password}`),
}

export type App = Awaited<ReturnType<typeof startApp>>

/** Starts an app for group trips. `links` has the last link that was mailed to each address. */
export async function startApp(
  { teams, ...accounts }: Partial<AccountOptions> & { teams?: OrganizationOptions } = {},
  server: ServerOptions = {},
  build = { createServer, addAccounts },
) {
  const port = server.port ?? (await freePort())
  const url = accounts.baseURL ?? `http://127.0.0.1:${port}`
  const memory = !server.data && !server.store
  const node = await build.createServer({ port, memory, tokenFile: tokenFileWith(), ...server })
  onTestFinished(() => node.close())
  const links = new Map<string, string>()
  const send = async (mail: { user: { email: string }; url: string }) =>
    void links.set(mail.user.email, mail.url)
  const auth = await build.addAccounts(node, {
    ...{ baseURL: url, secret: SECRET, rateLimit: { enabled: false }, logger: { disabled: true } },
    roles: ['user'],
    teamRoles: { owner: ['owner', 'member'], member: ['member'] },
    onDeleted: {
      user: (id, { deleteTree }) => deleteTree(`users/${id}`),
      organization: (id, { deleteTree }) => deleteTree(`trips/${id}`),
    },
    emailVerification: { sendVerificationEmail: send },
    user: { deleteUser: { enabled: true }, changeEmail: { enabled: true } },
    ...accounts,
    emailAndPassword: {
      enabled: true,
      password,
      sendResetPassword: send,
      ...accounts.emailAndPassword,
    },
    plugins: [organization(teams), ...(accounts.plugins ?? [])],
  })
  await node.listen()
  return { node, auth, url, port, links }
}

/** Takes a backup, and returns a function that replaces the app by one restored from it. */
export async function backUp({ node, port }: App, server?: ServerOptions) {
  const [backup, data] = [scratchDir(), scratchDir()]
  await node.backupTo(backup)
  return async (accounts?: Partial<AccountOptions>) => {
    await node.close()
    await restoreBackup(backup, data)
    return startApp(accounts, { ...server, data, port })
  }
}

/** The cookies of one browser, and its calls for one address. */
export class Visitor {
  app: Pick<App, 'url' | 'links'>
  email: string
  id = ''
  token = ''
  readonly cookies = new Map<string, string>()

  constructor(app: Visitor['app'], name: string) {
    this.app = app
    this.email = `${name}@example.com`
  }

  readonly fetch = async (url: string | URL | Request, init?: RequestInit): Promise<Response> => {
    const headers = new Headers(init?.headers)
    headers.set('cookie', Array.from(this.cookies, (pair) => pair.join('=')).join('; '))
    if (!headers.has('origin')) headers.set('origin', new URL(this.app.url).origin)
    // Tests restart nodes on the same port.
    headers.set('connection', 'close')
    const response = await fetch(url, { ...init, headers, redirect: 'manual' })
    for (const line of response.headers.getSetCookie()) {
      const [, name, value] = /^([^=]+)=([^;]*)/.exec(line)!
      this.cookies.set(name!, value!)
    }
    return response
  }

  call(route: string, body?: object, headers: object = {}): Promise<Response> {
    return this.fetch(`${this.app.url}/_skerry/auth/${route}`, {
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
      headers: { ...(body && { 'content-type': 'application/json' }), ...headers },
    })
  }

  async statusOf(...call: Parameters<Visitor['call']>): Promise<number> {
    return (await this.call(...call)).status
  }

  async must<Answer = { id: string }>(route: string, body?: object): Promise<Answer> {
    const response = await this.call(route, body)
    const text = await response.text()
    expect(response.status, `${route}: ${text}`).toBe(200)
    return JSON.parse(text) as Answer
  }

  register(password = PASSWORD) {
    const body = { name: this.email.split('@')[0], email: this.email, password }
    return this.must<{ user: { id: string } }>('sign-up/email', body)
  }

  /** Opens the last mailed link, and returns the query with which it leads to the app. */
  async openLink(email = this.email): Promise<Partial<Record<'token' | 'error', string>>> {
    const { headers, status } = await this.fetch(this.app.links.get(email)!)
    expect(status).toBe(302)
    return Object.fromEntries(new URL(headers.get('location')!, this.app.url).searchParams)
  }

  tryPassword(password = PASSWORD): Promise<number> {
    return this.statusOf('sign-in/email', { email: this.email, password })
  }

  async signIn(password = PASSWORD): Promise<this> {
    expect(await this.tryPassword(password)).toBe(200)
    return this.fetchToken()
  }

  /** Takes the token and the id of whoever is signed in. */
  async fetchToken(): Promise<this> {
    const { token, user } = await this.must<{ token: string; user: { id: string } }>('skerry-token')
    return Object.assign(this, { token, id: user.id })
  }

  async newTrip(slug: string): Promise<string> {
    return (await this.must('organization/create', { name: slug, slug })).id
  }

  async invite({ email }: Visitor, organizationId: string, role = 'member') {
    const { id } = await this.must('organization/invite-member', { email, role, organizationId })
    return { invitationId: id }
  }

  async add(other: Visitor, trip: string, role?: string): Promise<void> {
    await other.must('organization/accept-invitation', await this.invite(other, trip, role))
  }

  /** Opens a socket on a path, and waits for its first message. */
  async watch(path: string, url = this.app.url) {
    const socket = new WebSocket(`${url}/${path}`, ['bearer', this.token])
    let received = ''
    socket.on('message', (data: Buffer) => (received += data.toString()))
    await once(socket, 'message')
    return { received: () => received, closed: once(socket, 'close') }
  }

  /** Writes an entry with this user's token. Resolves to the reason of a refusal, or else to the status. */
  async write(path = `users/${this.id}/note`, url = this.app.url): Promise<string | number> {
    const headers = { authorization: `Bearer ${this.token}`, connection: 'close' }
    const response = await fetch(`${url}/${path}`, { method: 'POST', body: '{}', headers })
    return ((await response.json()) as { reason?: string }).reason ?? response.status
  }
}

export async function signUp(app: Visitor['app'], name: string): Promise<Visitor> {
  const visitor = new Visitor(app, name)
  await visitor.register()
  expect(await visitor.openLink()).toEqual({})
  return visitor.signIn()
}

export async function findingsOf({ url }: App): Promise<string> {
  return (await run(['status', '--url', url], { SKERRY_TOKEN: OPERATOR })).stdout
}
