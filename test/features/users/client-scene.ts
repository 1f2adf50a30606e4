import { onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { type Client, type ClientOptions, connect } from '../../../src/client.ts'
import { LinkProxy } from '../../../src/testing.ts'
import { passwordOf, account } from './fleet.ts'

export const users = [await account('ada'), await account('bob')]
export const as = (name: string) => ({ name, password: passwordOf(name) })

export function opened(url: string | string[], options: ClientOptions = {}): Client {
  const client = connect(url, { WebSocket, ...options })
  onTestFinished(async () => void (await client.close()))
  return client
}

export async function lineTo(url: string): Promise<LinkProxy> {
  const line = await LinkProxy.open(url)
  onTestFinished(() => line.close())
  return line
}
