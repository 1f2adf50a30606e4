import type { FastifyRequest } from 'fastify'
import type { Socket } from 'node:net'
import type { Connection } from '../../core/commitment.ts'
import { clientOf } from './client.ts'

/** The close callbacks of each connection. */
const endings = new WeakMap<Socket, Connection['ended']>()

/** The connection of a request. Behind a proxy, several callers may share its socket. */
export function connectionOf({ principal, ip, raw }: FastifyRequest): Connection {
  let ended = endings.get(raw.socket)
  if (ended === undefined) {
    const made = (ended = new Set())
    endings.set(raw.socket, made)
    raw.socket.once('close', () => endConnection(made))
  }
  return { caller: clientOf(principal, ip), ended }
}

/** Runs the close callbacks of a connection. */
export function endConnection(ended: Connection['ended']): void {
  for (const end of [...ended]) end()
}
