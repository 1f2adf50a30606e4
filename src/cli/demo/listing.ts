import { createHash } from 'node:crypto'

export interface ListedEntry {
  readonly path: string
  /** The time of the entry's last write, in nanoseconds. */
  readonly stamp: bigint
  readonly data: unknown
}

export interface Listing {
  readonly entries: ReadonlyMap<string, ListedEntry>
  /** The SHA-256 of the node's response, to compare nodes byte by byte. */
  readonly digest: string
}

/**
 * Parses a node's list of entries, and hashes the response. Nodes with the same data send identical responses, so their
 * hashes match.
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
 * Quotes the 64-bit timestamps in a JSON text, since `JSON.parse` would round them. The demo's own data has no fields
 * named `created` or `updated`.
 */
function quoteTimes(body: string): string {
  return body.replace(/"(created|updated)":(\d+)/g, '"$1":"$2"')
}
