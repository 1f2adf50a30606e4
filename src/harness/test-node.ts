/// <reference lib="esnext.disposable" preserve="true" />
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from '../assembly/create.ts'
import type { ConfigWith } from '../assembly/model.ts'
import type { Client } from '../client/client.ts'
import { connect } from '../client/connect.ts'
import { nextChange } from '../client/status.ts'
import type { TypedClient } from '../client/typed.ts'
import type { Env } from '../core/env.ts'
import type { PathsIn } from '../core/model.ts'
import type { Server } from '../server/server.ts'
import type { TypedState } from '../state/typed-state.ts'
import type { ValueState } from '../state/values.ts'
import { LinkProxy } from '../testing/proxy.ts'

/** A signed-in user with an offline client and a connection of their own. */
export interface TestUser<D = unknown> {
  readonly client: unknown extends D ? Client : TypedClient<PathsIn<D>>
  readonly token: string
  /** Lets the device catch up if it is online, cuts its connection, and resolves once the client has noticed. */
  disconnect(): Promise<void>
  /** Restores the connection, and resolves once the client has caught up. */
  reconnect(): Promise<void>
  /** Replaces `client` by a new one on the same storage. */
  reload(): Promise<void>
}

export interface TestNode<D = unknown, Name extends string = string> extends AsyncDisposable {
  readonly node: Server
  readonly state: unknown extends D ? ValueState : TypedState<PathsIn<D>>
  readonly users: Readonly<Record<Name, TestUser<D>>>
  close(): Promise<void>
}

interface Cast<Name extends string> {
  /** The `roles` of a token file. Without them, the users may read, write and delete everything. */
  readonly roles?: object
  /** The roles of each user by their id, such as `{ ada: ['tech:north'] }`. */
  readonly users?: Readonly<Record<Name, readonly string[]>>
  readonly env?: Env
}

/**
 * Starts a node in memory on a free port, and an offline client for each user.
 * @example
 * await using world = await startTestNode({ model, actions }, { roles, users: { ada: ['tech:north'] } })
 */
export async function startTestNode<D = unknown, Name extends string = never>(
  options: ConfigWith<D>,
  { roles, users: cast, env }: Cast<Name> = {},
): Promise<TestNode<D, Name>> {
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'skerry-test-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const tokens = Object.entries<readonly string[]>(cast ?? {}).map(([name, given]) => ({
    name,
    token: randomUUID(),
    ...(roles ? { roles: given } : { rights: [{ verbs: ['read', 'write', 'delete'] }] }),
  }))
  const tokenFile = join(folder, 'tokens.json')
  writeFileSync(tokenFile, JSON.stringify({ roles, tokens }), { mode: 0o600 })
  const own = { port: 0, ...(!options.data && { memory: true }), ...(cast && { tokenFile }) }
  const node = await createServer<D>({ ...own, ...options }, env)
  stack.defer(() => node.close())
  await node.listen()
  const users: Record<string, TestUser> = {}
  for (const [at, { name, token }] of tokens.entries()) {
    const proxy = await LinkProxy.open(node.url)
    stack.defer(() => proxy.close())
    const given = { token, offline: true, directory: join(folder, `${at}`), model: options.model }
    const open = () => connect(proxy.url, given as object)
    const user = {
      client: open(),
      token,
      async disconnect() {
        if (user.client.sync.state.online) await user.client.sync.caughtUp()
        proxy.cut()
        while (user.client.sync.state.online) await nextChange(user.client.sync)
      },
      async reconnect() {
        proxy.heal()
        await user.client.sync.caughtUp()
      },
      async reload() {
        await user.client.close()
        user.client = open()
      },
    }
    stack.defer(async () => void (await user.client.close()))
    await user.client.sync.caughtUp()
    users[name] = user
  }
  const open = stack.move()
  const close = () => open.disposeAsync()
  return { node, state: node.state, users, close, [Symbol.asyncDispose]: close } as never
}
