import { pack, readText, unpack } from '../../../core/codec.ts'
import type { Env } from '../../../core/env.ts'

/** The metadata record that ties a store to its runs in a bucket. */
export interface Lineage {
  /** The secret from which the aliases of files derive. */
  readonly fileKey: string
  /**
   * The runs from which the store stems, each with the number of its segments when its successor began; null until a
   * successor has seen it in the bucket.
   */
  readonly runs: Readonly<Record<string, number | null>>
}

export function packLineage(lineage: Lineage): Uint8Array {
  return pack(JSON.stringify(lineage))
}

export function unpackLineage(bytes: Uint8Array): Lineage {
  return JSON.parse(readText(unpack(bytes), 'lineage')) as Lineage
}

/** Returns the name of a file in a bucket. */
export type FileAlias = (file: string) => string

/**
 * An alias does not show whether the bucket has a known file. It changes with the recipients, so that new ones get
 * their own copy.
 */
export function createFileAlias(
  { hash }: Pick<Env, 'hash'>,
  { fileKey }: Lineage,
  recipients: readonly string[],
): FileAlias {
  // A prefixed key is safe against length extension here, since half of the hash is cut off.
  return (file) => hash([fileKey, ...recipients, file].join(' ')).slice(0, 32)
}
