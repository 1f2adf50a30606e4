import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { scratchDir } from '../cli/command.ts'
import { type Client, connect } from '../../src/client.ts'
import type { ClientOptions } from '../../src/client/options.ts'

/** A client of Node, closed when the test ends. */
export function connected(url: string | string[], options: ClientOptions = {}): Client {
  const client = connect(url, { WebSocket, directory: scratchDir(), ...options })
  onTestFinished(async () => void (await client.close()))
  return client
}

/** Waits until the client has a connection, or has none. */
export async function untilOnline(client: Client, online = true): Promise<void> {
  await expect.poll(() => client.sync.state.online).toBe(online)
}
