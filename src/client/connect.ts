import { Client } from './client.ts'
import type { Addresses, ClientOptions } from './options.ts'
import { assertRandomness } from './system.ts'
import type { GlobOfKeepIsNotAmong, Keeping, KeepingLiterals, TypedClient } from './typed.ts'

/**
 * Connects to a node. The connection is made in the background, and again whenever it is lost; requests wait for it.
 *
 * @param url `http(s)://host:port`, `ws(s)://host:port` or `host:port`; in a page also a relative address such as
 * `/api/skerry`. Of a list, the client uses the first node that answers, and returns to an earlier one once that
 * answers again.
 * @throws SKERRY_CLIENT_OPTION_INVALID
 * @example
 * const client = connect('https://state.example', { token, offline: true })
 * await client.set('users/ada', { name: 'Ada' })
 * for await (const users of client.watch<User>('users/*')) render(users)
 */
export function connect(url: Addresses, options?: ClientOptions): Client
/**
 * Connects to a node, and returns a typed client. `Paths` maps each path or glob to the type of its data, so that the
 * compiler checks reads and writes.
 * @example
 * const client = connect<{ 'users/*': User }>('https://state.example')
 */
export function connect<Paths extends object>(
  url: Addresses,
  options?: Omit<ClientOptions, 'keep'> & Keeping<Paths>,
): TypedClient<Paths>
// A misspelt glob can't be refused at the argument itself: every type that accepts a `string` accepts it too.
export function connect<Paths extends object>(
  url: Addresses,
  options: Omit<ClientOptions, 'keep'> & KeepingLiterals,
): GlobOfKeepIsNotAmong<keyof Paths>
export function connect<Paths extends object>(
  url: Addresses,
  options?: ClientOptions,
): TypedClient<Paths>
// Calls take the first signature that fits, and `ReturnType<typeof connect>` takes the last.
export function connect(url: Addresses, options?: ClientOptions): Client
export function connect(url: Addresses, options: ClientOptions = {}): object {
  assertRandomness()
  return new Client(url, options)
}
