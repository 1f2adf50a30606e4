import { Client } from './client.ts'
import type { ClientOptions } from './options.ts'
import type { TypedClient } from './typed.ts'

/**
 * Connects to a node. The connection is made in the background, and again whenever it is lost; requests wait for it.
 *
 * @typeParam Paths the types of data by path or glob; without it, any path takes any data
 * @param url `http(s)://host:port`, `ws(s)://host:port` or `host:port`
 * @throws SKERRY_CLIENT_OPTION_INVALID
 * @example
 * const client = connect<{ 'users/*': User }>('https://state.example', { token, offline: true })
 * await client.set('users/ada', { name: 'Ada' })
 * for await (const users of client.watch('users/*')) render(users)
 */
export function connect<Paths extends object = object>(
  url: string,
  options?: ClientOptions,
): keyof Paths extends never ? Client : TypedClient<Paths>
export function connect(url: string, options: ClientOptions = {}): object {
  return new Client(url, options)
}
