/// <reference lib="esnext.disposable" preserve="true" />
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from '../assembly/create.ts'
import type { ConfigWith } from '../assembly/model.ts'
import type { Env } from '../core/env.ts'
import { skerryError } from '../core/errors.ts'
import type { PathsIn } from '../core/model.ts'
import type { Server } from '../server/server.ts'
import type { TypedState } from '../state/typed-state.ts'
import type { ValueState } from '../state/values.ts'
import { omitDeployment } from './app-options.ts'
import type { AccountSession } from './account-session.ts'
import { openDevice, type TestUser } from './test-device.ts'

/** A user with an account of Better Auth, on one device. */
export interface TestAccount<D = unknown> extends TestUser<D>, AccountSession {}

export interface TestNode<D = unknown, Name extends string = string> extends AsyncDisposable {
  readonly node: Server
  readonly state: unknown extends D ? ValueState : TypedState<PathsIn<D>>
  readonly users: Readonly<Record<Name, TestUser<D>>>
  /**
   * Signs `NAME@example.com` up with a password, opens the verification link, and signs in.
   * @param fields the app's additional fields of a user
   * @throws SKERRY_CALL_MISTAKEN without `accounts`
   */
  signUp(name: string, fields?: object): Promise<TestAccount<D>>
  /** Signs a user of {@link signUp} in on another device. */
  signIn(name: string): Promise<TestAccount<D>>
  close(): Promise<void>
}

interface Cast<Name extends string> {
  /** The roles that `users` may name, besides those of the node's option. */
  readonly roles?: object
  /** The roles of each user by their id, such as `{ ada: ['tech:north'] }`. If no role is defined, they may use all data. */
  readonly users?: Readonly<Record<Name, readonly string[]>>
  /** The options of `addAccounts`, or a function that makes them. They need no `baseURL` or `secret`. */
  readonly accounts?: object | ((node: Server) => object)
  readonly env?: Env
}

const ALL_DATA = [{ verbs: ['read', 'write', 'delete'] }]

/**
 * Starts an app's node in memory on a free port, and an offline client for each user. It ignores the options of a
 * deployment, such as `data`, `port`, `tokenFile`, `backup`, `leader` and `webhooks`.
 * @example
 * await using world = await startTestNode({ model, actions, roles }, { users: { ada: ['tech:north'] } })
 */
export async function startTestNode<D = unknown, Name extends string = never>(
  options: ConfigWith<D>,
  cast: Cast<Name> = {},
): Promise<TestNode<D, Name>> {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'skerry-test-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))

  // The tokens of a file can have only the roles of that file.
  const roles = (options.roles ?? cast.roles) && { ...options.roles, ...cast.roles }
  const tokens = Object.entries<readonly string[]>(cast.users ?? {}).map(([name, held]) => ({
    name,
    token: randomUUID(),
    ...(roles || held.length > 0 ? { roles: held } : { rights: ALL_DATA }),
  }))
  const tokenFile = join(folder, 'tokens.json')
  writeFileSync(tokenFile, JSON.stringify({ roles, tokens }), { mode: 0o600 })
  const needsTokens = cast.users ?? roles ?? options.tokenFile ?? options.jwt ?? options.jwks
  const own = { memory: true, port: 0, ...(needsTokens && { tokenFile }) }
  const node = await createServer<D>({ ...omitDeployment(options), ...own }, cast.env)
  stack.defer(() => node.close())
  const accounts = cast.accounts && (await addAccountsTo(node, cast.accounts))
  await node.listen()

  const devices = stack.use(new AsyncDisposableStack())
  const { model } = options
  const openWith = (token: string) =>
    openDevice(node.url, { token, model, directory: join(folder, randomUUID()) }, devices)
  const users: Record<string, TestUser> = {}
  for (const { name, token } of tokens) users[name] = await openWith(token)

  async function openAccount(session: AccountSession | undefined): Promise<TestAccount> {
    if (!session)
      throw skerryError('CALL_MISTAKEN', "pass 'accounts' to startTestNode for sign-ups")
    return Object.assign(await openWith(session.token), session)
  }

  const open = stack.move()
  const close = () => open.disposeAsync()
  return {
    node,
    state: node.state,
    users,
    signUp: async (name: string, fields?: object) =>
      openAccount(await accounts?.signUp(name, fields)),
    signIn: async (name: string) => openAccount(await accounts?.signIn(name)),
    close,
    [Symbol.asyncDispose]: close,
  } as never
}

async function addAccountsTo(node: Server, accounts: NonNullable<Cast<never>['accounts']>) {
  // Loaded only now, since other apps don't have Better Auth.
  const { addTestAccounts } = await import('./test-accounts.ts')
  const options: unknown = typeof accounts === 'function' ? accounts(node) : accounts
  return addTestAccounts(node, options as object)
}
