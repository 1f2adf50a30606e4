/** The maximum length of the author's name stored with each version of an entry. */
export const MAX_AUTHOR_LENGTH = 256

/** The author of a version. It plays no part in ordering or hashing versions, because older nodes drop it. */
export interface Author {
  /** The name of the authenticated writer; omitted for a write without a token. */
  readonly by?: string
  /** The node through which an offline client delivered this write. Omitted if a node made the write itself. */
  readonly via?: string
}

export type AuthorFields = { readonly [name in keyof Author]?: string | undefined }

/** Returns a copy of `target` with the author's defined fields, or `target` itself if there are none. */
export function withAuthor<T extends object>(
  target: T,
  author: AuthorFields & { readonly origin?: string },
): T & Author {
  const { by } = author
  const via = relayingNode(author)
  const named = by === undefined ? target : { ...target, by }
  return via === undefined ? named : { ...named, via }
}

/** Returns the `via` of a write, unless that only marks a patch which a function has made on its own node. */
export function relayingNode({ origin, via }: AuthorFields & { readonly origin?: string }) {
  return via === origin ? undefined : via
}

/** Serialises an author as fields to append to a JSON object, such as `,"by":"ada"`. */
export function authorFields({ by, via }: Author): string {
  if (by === undefined && via === undefined) return ''
  return `,${JSON.stringify({ by, via }).slice(1, -1)}`
}

/** Returns the form in which users' names are compared: phones begin with a capital letter, and end with a space. */
export function foldedName(name: string): string {
  return name.normalize('NFKC').trim().toLowerCase()
}

/** True if a write's author has this name, in any spelling that a sign-in would accept. */
export function isWrittenBy(author: AuthorFields | undefined, name: string): boolean {
  return author?.by !== undefined && foldedName(author.by) === foldedName(name)
}

/** The prefix that marks a write's origin (its writer id) as a client. Other writers' ids never have it. */
export const CLIENT_ORIGIN = 'client.'
