import { once } from 'node:events'
import { onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import type { Server } from '../../../src/index.ts'

export const ORDER = { item: 'lamp' }

export function openSocket({ url }: Server, path: string) {
  const socket = new WebSocket(`${url.replace('http', 'ws')}/${path}`)
  onTestFinished(() => socket.terminate())
  return { socket, next: async () => String((await once(socket, 'message'))[0]) }
}
