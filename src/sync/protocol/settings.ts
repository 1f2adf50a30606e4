import { sharedKeys } from '../../core/path.ts'
import { FOLLOWS, type Hello } from './messages.ts'
import type { Offer } from './sharing.ts'

/** Maximum number of high-priority path patterns. Each pattern costs one extra scan of the unsent changes. */
export const MAX_FIRST_KEYS = 16

/** The compression modes. `auto` compresses if the network is billed by the byte, or is slow and not local. */
export const COMPRESS_MODES = ['auto', 'always', 'never'] as const
export type CompressMode = (typeof COMPRESS_MODES)[number]

/** One node's preferred settings for a connection, sent in its handshake. */
export interface LinkPreferences {
  readonly compress: CompressMode
  readonly metered: boolean
  readonly first: readonly string[]
  /** True if the peer is this node's leader. */
  readonly follows: boolean
  /** True if the peer is on another machine. Behind a proxy, only the node that opened the connection can tell. */
  readonly isRemote: boolean
}

/** The agreed settings of a link. Both sides derive the same ones from the handshake. */
export interface LinkSettings {
  readonly compress: 'always' | 'if slow' | 'never'
  readonly metered: boolean
  /** The paths and globs that replicate before all others, highest priority first. */
  readonly first: readonly string[]
}

/** The default settings of a replication connection, in force until its handshake completes. */
export const PLAIN_TERMS: LinkSettings = { compress: 'never', metered: false, first: [] }

/** Converts this node's connection preferences into the feature names that it sends in the handshake. */
export function preferredFeatures({
  compress,
  metered,
  follows,
  isRemote,
}: LinkPreferences): string[] {
  return [
    ...(follows ? [FOLLOWS] : []),
    ...(compress === 'never' ? [] : ['deflate']),
    ...(compress === 'always' ? ['deflate-always'] : []),
    ...(metered ? ['metered'] : []),
    ...(isRemote ? ['remote'] : []),
  ]
}

/** Narrows the high-priority patterns `first` to those offered to a peer, so that it learns no other path names. */
export function firstWithin(first: readonly string[], { sends, takes }: Offer): string[] {
  return first.flatMap((key) => sharedKeys([key], [...sends, ...takes])).slice(0, MAX_FIRST_KEYS)
}

export function termsOf(dialer: Hello, acceptor: Hello): LinkSettings {
  const both = [dialer, acceptor]
  const sides = (name: string) => both.filter(({ features }) => features.includes(name)).length
  const metered = sides('metered') > 0
  const unasked = sides('remote') > 0 ? 'if slow' : 'never'
  const wished = metered || sides('deflate-always') > 0 ? 'always' : unasked
  return {
    compress: sides('deflate') === both.length ? wished : 'never',
    metered,
    first: [...new Set(both.flatMap(({ first = [] }) => first))],
  }
}
