import { isIPv6, type Socket } from 'node:net'
import type { Principal } from './access.ts'
import type { FastifyRequest } from 'fastify'
import type { Connection } from '../../core/commitment.ts'

/** The number of 16-bit groups in the /64 prefix of an IPv6 address. */
const IPV6_GROUPS = 4

/** Identifies an anonymous client by IP address. IPv6 uses the /64 prefix, as one customer owns all of it. */
export function addressOf(remote: string | undefined): string {
  if (remote === undefined) return 'gone'
  // Most callers have IPv4, and need neither pattern below.
  if (!remote.includes(':')) return remote
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(remote)
  if (mapped !== null) return mapped[1]!
  if (!isIPv6(remote)) return remote
  const [head = '', tail] = remote.split('%', 1)[0]!.split('::')
  const front = head === '' ? [] : head.split(':')
  const back = tail === undefined || tail === '' ? [] : tail.split(':')
  const zeros = tail === undefined ? 0 : 8 - front.length - back.length
  const groups = [...front, ...Array<string>(zeros).fill('0'), ...back]
  return `${groups.slice(0, IPV6_GROUPS).join(':')}::/64`
}

/** Identifies a client for per-client limits: by the name in its token, or else by its IP address. */
export function clientOf(principal: Principal, remote: string | undefined): string {
  return principal.authenticated ? `principal ${principal.name}` : addressOf(remote)
}

/** Counts a resource per client, up to a limit. */
export class ClientCounts {
  readonly #max: number
  readonly #counts = new Map<string, number>()

  constructor(max: number) {
    this.#max = max
  }

  /** Takes one unit of a client's quota. Returns false if the quota is used up. */
  take(client: string, max = this.#max): boolean {
    const count = this.#counts.get(client) ?? 0
    if (count >= max) return false
    this.#counts.set(client, count + 1)
    return true
  }

  release(client: string): void {
    const count = this.#counts.get(client)! - 1
    if (count === 0) this.#counts.delete(client)
    else this.#counts.set(client, count)
  }
}

/** The callbacks to run when a socket closes, by socket. */
const endings = new WeakMap<Socket, Connection['ended']>()

/** Describes a request's connection: the caller's id, and the callbacks to run when the socket closes. */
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
