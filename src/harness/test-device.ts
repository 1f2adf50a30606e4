import type { Client } from '../client/client.ts'
import { connect } from '../client/connect.ts'
import { nextChange } from '../client/status.ts'
import type { TypedClient } from '../client/typed.ts'
import type { PathsIn } from '../core/model.ts'
import { LinkProxy } from '../testing/proxy.ts'

/** A signed-in user with an offline client and a connection of their own. */
export interface TestUser<D = unknown> {
  readonly client: unknown extends D ? Client : TypedClient<PathsIn<D>>
  readonly token: string
  /** Lets the device catch up if it is connected, cuts its connection, and resolves once the client has noticed. */
  disconnect(): Promise<void>
  /** Restores the connection, and resolves once the client has caught up. */
  reconnect(): Promise<void>
  /** Replaces `client` by a new one on the same storage. */
  reload(): Promise<void>
}

/** Opens an offline client behind a proxy, and resolves once it has caught up. `stack` closes both. */
export async function openDevice(
  url: string,
  options: { token: string; directory: string; model: unknown },
  stack: AsyncDisposableStack,
): Promise<TestUser> {
  const proxy = await LinkProxy.open(url)
  stack.defer(() => proxy.close())
  const open = () => connect(proxy.url, { ...options, offline: true } as object)
  // A client is also offline for a moment after a reload, and after a change of its roles.
  let isCut = false
  const user = {
    client: open(),
    token: options.token,
    async disconnect() {
      if (!isCut) await user.client.sync.caughtUp()
      isCut = true
      proxy.cut()
      while (user.client.sync.state.online) await nextChange(user.client.sync)
    },
    async reconnect() {
      isCut = false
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
  return user
}
