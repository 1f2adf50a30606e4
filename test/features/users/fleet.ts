import { rename, writeFile } from 'node:fs/promises'
import { expect, onTestFinished } from 'vitest'
import { type Env, hashPassword, type Server, type ServerOptions } from '../../../src/index.ts'
import type { UserRecord, TokenFile, TokenRecord } from '../../../src/server/tokens/schema.ts'
import { LinkProxy } from '../../../src/testing.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'

export const CHEAP = { ln: 2, p: 1 }

export const ROLES: NonNullable<TokenFile['roles']> = {
  cashier: [{ verbs: ['read', 'write'], paths: ['sales/*', 'notes/{sub}'] }],
  reader: [{ verbs: ['read'], paths: ['sales/*'] }],
  operator: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
}

export const TEAM_ROLES: typeof ROLES = {
  ...ROLES,
  editor: [{ verbs: ['read', 'write'], paths: ['teams/{team}/**'] }],
  viewer: [{ verbs: ['read'], paths: ['teams/{team}/**'] }],
}

export const passwordOf = (name: string): string => `the password of ${name}`
export const tokenOf = (name: string): string => `${name}-0123456789abcdef`
export const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

export async function account(name: string, at?: string, role = 'cashier'): Promise<UserRecord> {
  const password = await hashPassword(passwordOf(name), CHEAP)
  return { name, roles: [role], password, ...(at && { at: [at] }) }
}

/** The token with which the node `name` links. */
export function linkToken(name: string, place?: string): TokenRecord {
  const permissions: TokenRecord['rights'] = [
    { verbs: ['read', 'write', 'delete'], paths: ['sales/*'] },
    { verbs: ['admin'], paths: ['link'] },
  ]
  return { name, token: tokenOf(name), nodes: [name], place, rights: permissions }
}

/** Writes a token file with the usual roles. */
export async function tokenFileWith(first: TokenFile) {
  const path = `${await directory()}/tokens.json`
  let content = { roles: ROLES, ...first }
  const change = async (fields: TokenFile): Promise<void> => {
    content = { ...content, ...fields }
    await writeFile(`${path}.new`, JSON.stringify(content))
    await rename(`${path}.new`, path)
  }
  await change({})
  return { path, change }
}

export async function officeWith(content: TokenFile, options: ServerOptions = {}, env?: Env) {
  const { path, change } = await tokenFileWith(content)
  return {
    office: await runningNode({ id: 'office', tokenFile: path, ...options }, env),
    change,
    path,
  }
}

/** The options of a follower that takes users, and the line to its leader. */
export async function followerOf(leader: Pick<Server, 'url'>, id: string) {
  const line = await LinkProxy.open(leader.url)
  onTestFinished(() => line.close())
  const peerTokenFile = `${await directory()}/token`
  await writeFile(peerTokenFile, tokenOf(id))
  return { line, options: { id, leader: line.url, peerTokenFile, peopleFromLeader: true } }
}

/** Starts a follower, and waits for its list. */
export async function shopOf(leader: Server, id: string, more: ServerOptions = {}) {
  const { line, options } = await followerOf(leader, id)
  const shop = await runningNode({ ...options, ...more })
  await expect.poll(() => shop.status().people?.list?.current).toBe(true)
  return { shop, line, options: { ...options, ...more } }
}

export function trySignIn({ url }: Pick<Server, 'url'>, name: string, password = passwordOf(name)) {
  return fetch(`${url}/_skerry/sign-in`, {
    method: 'POST',
    body: JSON.stringify({ name, password }),
  })
}

export async function signedIn(node: Pick<Server, 'url'>, name: string): Promise<string> {
  const answer = await trySignIn(node, name)
  expect(answer.status, `the sign-in of ${name}`).toBe(200)
  return ((await answer.json()) as { token: string }).token
}

/** Of these users, those who can sign in at the node. */
export async function admitted(node: Server, names: readonly string[]): Promise<string[]> {
  const found: string[] = []
  for (const name of names) if ((await trySignIn(node, name)).ok) found.push(name)
  return found
}

export async function statusWith(
  { url }: Server,
  token: string,
  path = 'sales/*',
): Promise<number> {
  return (await fetch(`${url}/${path}`, { headers: bearer(token) })).status
}
