/** The key of an offline client's {@link SaveAtUnload}. It is no part of the client's type, and works across bundles. */
export const SAVE_AT_UNLOAD = Symbol.for('skerry.saveAtUnload')

/** A new entry that does no harm beside the ordinary write of the same content. */
export interface UnloadEntry {
  readonly path: string
  readonly data: object
}

/**
 * Stores entries for the present user in a way that outlasts the page. Their next start queues them.
 * @returns a function that discards them again; undefined if the storage has no such way
 */
export type SaveAtUnload = (entries: readonly UnloadEntry[]) => (() => void) | undefined
