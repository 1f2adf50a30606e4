// What `POST /_skerry/accounts/import` takes and gives. The command line shares it with the node.

/** The limits of one request, which is one commit. */
export const MAX_IMPORT_USERS = 100
export const MAX_IMPORT_MEMBERSHIPS = 1000
export const MAX_IMPORT_BYTES = 1024 * 1024

export interface ImportedTeam {
  readonly id: string
  /** Several roles are separated by commas. Default `member`. */
  readonly role?: string | undefined
  /** The name for a team that does not exist yet. Default: its id. */
  readonly name?: string | undefined
}

export interface ImportedUser {
  /** Default: the id that a sign-up with this address gets. */
  readonly id?: string | undefined
  readonly email: string
  /** Default: the part of the address before the `@`. */
  readonly name?: string | undefined
  readonly emailVerified?: boolean | undefined
  readonly passwordHash?: string | undefined
  readonly suspended?: boolean | undefined
  /** True adds no user, and suspends the one with this id if an earlier import has added them. */
  readonly deleted?: boolean | undefined
  readonly teams?: readonly ImportedTeam[] | undefined
}

export type ImportResult =
  | { readonly outcome: 'added' | 'updated' | 'unchanged' | 'deleted' }
  | { readonly outcome: 'refused'; readonly why: string }

export interface ImportAnswer {
  /** One for each user of the request, in its order. */
  readonly results: readonly ImportResult[]
  /** The number of imported hashes that the node has, by algorithm and cost. */
  readonly schemes: Readonly<Record<string, number>>
}
