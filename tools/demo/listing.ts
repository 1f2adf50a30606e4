import { createHash } from 'node:crypto'

export interface ListedEntry {
  readonly path: string
  /** The later of the entry's two times, in nanoseconds. */
  readonly stamp: bigint
  readonly data: unknown
}

export interface Listing {
  readonly entries: ReadonlyMap<string, ListedEntry>
  /** The SHA-256 of the node's response, to compare nodes byte by byte. */
  readonly digest: string
}

/**
 * Parses a list. Order and JSON text are the same on every node, so converged nodes have the same
 * digest.
 */
export function readListing(body: string): Listing {
  const wire = JSON.parse(quoteTimes(body)) as WireEntry[]
  const entries = wire.map(listed).map((entry) => [entry.path, entry] as const)
  return { entries: new Map(entries), digest: createHash('sha256').update(body).digest('hex') }
}

export function readEntry(body: string): ListedEntry {
  return listed(JSON.parse(quoteTimes(body)) as WireEntry)
}

interface WireEntry {
  readonly created: string
  readonly updated: string
  readonly path: string
  readonly data: unknown
}

function listed({ path, created, updated, data }: WireEntry): ListedEntry {
  const [first, last] = [BigInt(created), BigInt(updated)]
  return { path, stamp: first > last ? first : last, data }
}

/**
 * Quotes the int64 times in a JSON list, since `JSON.parse` would round them. No country has members of these names.
 */
function quoteTimes(body: string): string {
  return body.replace(/"(created|updated)":(\d+)/g, '"$1":"$2"')
}
