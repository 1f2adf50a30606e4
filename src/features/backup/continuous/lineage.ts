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
  readonly stored?: Stored | undefined
}

/** The last run whose header a bucket has acknowledged. */
export interface Stored {
  readonly run: string
  /** Identifies that bucket. */
  readonly location: string
  /** The store's epoch. It keeps a restored node from missing the runs of its earlier machine. */
  readonly epoch: string
  /** The runs whose return ends the alarm of a missing backup. */
  readonly missing: readonly string[]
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
 * Names files by a keyed hash, so that someone who can list the bucket can't tell whether it has a file that they
 * know. The names change with the recipients, so that each file is sent again, encrypted for the new ones.
 */
export function createFileAlias(
  { hash }: Pick<Env, 'hash'>,
  { fileKey }: Lineage,
  recipients: readonly string[],
): FileAlias {
  // A prefixed key is safe against length extension here, since half of the hash is cut off.
  return (file) => hash([fileKey, ...recipients, file].join(' ')).slice(0, 32)
}
