// Node addresses (`host:port`) come from entries under the nodes key, or from the configuration.

const HOST = /^[A-Za-z0-9_.:-]{1,253}$/
const PORT = /^[1-9]\d{0,4}$/
const MAX_PORT = 65_535

/**
 * Parses a follower's registration entry into `host:port`; undefined if it is invalid. The JSON has `ip` and `port`, or
 * `IP` and `Port`.
 */
export function nodeAddress(data: string): string | undefined {
  const value = JSON.parse(data) as unknown
  if (typeof value !== 'object' || value === null) return undefined
  const { ip, IP, port, Port } = value as Record<string, unknown>
  const host = typeof ip === 'string' && ip !== '' ? ip : IP
  const number = portOf(port) ?? portOf(Port)
  if (typeof host !== 'string' || number === undefined || !HOST.test(host)) return undefined
  return host.includes(':') ? `[${host}]:${number}` : `${host}:${number}`
}

function portOf(value: unknown): number | undefined {
  const text = typeof value === 'number' ? String(value) : value
  if (typeof text !== 'string' || !PORT.test(text)) return undefined
  const port = Number(text)
  return port <= MAX_PORT ? port : undefined
}

/**
 * Returns the name under which a pivot peer is recorded: `pivot:host:port`. The prefix keeps it apart from node ids.
 */
export function peerName(address: string): string {
  return `pivot:${address.replace(/^https?:\/\//, '')}`
}

export const ANONYMOUS = peerName('')

const ORIGINATOR = /^[A-Za-z0-9_.:[\]-]{1,270}$/

/**
 * Derives the sender's peer name from the `x-pivot-originator` header. Returns an anonymous name if the header is
 * missing or invalid.
 */
export function originatorName(header: unknown): string {
  return peerName(typeof header === 'string' && ORIGINATOR.test(header) ? header : '')
}
