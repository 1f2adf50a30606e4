/** Limit on the characters of a principal's name in a version. */
export const MAX_AUTHOR_LENGTH = 256

/**
 * The author of a version. It is no part of the order of versions or of their fingerprints, since older nodes pass
 * versions on without it.
 */
export interface Author {
  /** The name of the token's holder; left out for a write without a token. */
  readonly by?: string
  /** The node that accepted the write of an offline client; omitted if the origin is a node. */
  readonly via?: string
}

export type AuthorFields = { readonly [name in keyof Author]?: string | undefined }

/** Copies the author's defined fields. Without any, it returns `target` itself. */
export function withAuthor<T extends object>(target: T, { by, via }: AuthorFields): T & Author {
  const named = by === undefined ? target : { ...target, by }
  return via === undefined ? named : { ...named, via }
}

/** Serialises an author as JSON members, with a leading comma. */
export function authorMembers({ by, via }: Author): string {
  if (by === undefined && via === undefined) return ''
  return `,${JSON.stringify({ by, via }).slice(1, -1)}`
}
