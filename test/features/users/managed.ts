import { expect } from 'vitest'
import type { InvitedUser, UserList } from '../../../src/features/users/admin-api.ts'
import type { Env, Server, ServerOptions } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import type { UserRecord } from '../../../src/server/tokens/schema.ts'
import { bearer, CHEAP, linkToken, officeWith, passwordOf, tokenOf } from './fleet.ts'

export const TOKENS = [
  { name: 'operator', token: tokenOf('operator'), roles: ['operator'] },
  linkToken('depot', 'north/depot'),
]

/** Calls the routes of user management, by default as the operator. */
export class AdminApi {
  readonly #url: string

  constructor({ url }: Pick<Server, 'url'>) {
    this.#url = url
  }

  async call(method: string, path: string, body?: unknown, headers = {}) {
    const answer = await fetch(`${this.#url}/_skerry/${path}`, {
      method,
      headers: { ...(path.startsWith('people') && bearer(tokenOf('operator'))), ...headers },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    })
    return { status: answer.status, text: await answer.text(), headers: answer.headers }
  }

  async list(query = ''): Promise<UserList> {
    return JSON.parse((await this.call('GET', `people?${query}`)).text) as UserList
  }

  /** Adds a cashier, and returns the code of the invitation. */
  add(name: string, at = ['north/*']): Promise<string> {
    return this.#code('people', { name, roles: ['cashier'], at })
  }

  invite(id: string, body?: object): Promise<string> {
    return this.#code(`people/${id}/invite`, body)
  }

  /** Sets the usual password of `name`, and returns the status. */
  async redeem(code: string, name: string): Promise<number> {
    return (await this.call('POST', 'password', { code, password: passwordOf(name) })).status
  }

  async delivered(): Promise<void> {
    await expect.poll(async () => (await this.list()).shops).toMatchObject([{ state: 'current' }])
  }

  async #code(path: string, body?: object): Promise<string> {
    const { status, text } = await this.call('POST', path, body)
    expect(status, text).toBeLessThan(300)
    return (JSON.parse(text) as InvitedUser).invitation.code
  }
}

export async function managedOffice(
  users: UserRecord[],
  options: ServerOptions = {},
  env: Env = machineEnv,
) {
  const started = await officeWith(
    { people: users, tokens: TOKENS },
    { managePeople: true, ...options },
    { passwordCost: CHEAP, ...env },
  )
  return { ...started, api: new AdminApi(started.office) }
}
