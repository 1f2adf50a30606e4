// The answers of the admin API, shared by the server and the dashboard.

/** The most users in one answer. */
export const PAGE_SIZE = 100

export const INVITATION_HOURS = 72

export interface User {
  readonly id: string
  readonly name: string
  readonly roles: readonly string[]
  /** The places at which the user signs in; empty for the leader that manages the users. */
  readonly at: readonly string[]
  /** The patterns in `at` that match the place of no token. */
  readonly unknownPlaces: readonly string[]
  readonly credential: 'password' | 'PIN' | 'none'
  /** True if locked out at this server. Followers report their locks as findings. */
  readonly locked: boolean
  /** True if the file also has a token in the user's name, which a removal leaves. */
  readonly hasToken: boolean
  /** The expiry of an open invitation. */
  readonly invitedUntil?: string | undefined
  /** The value for `If-Match`. It changes with name, roles and places. */
  readonly version: string
}

export const SHOP_STATES = ['current', 'outdated', 'unseen', 'indirect'] as const

export interface Shop {
  readonly node: string
  readonly place: string | undefined
  /** `unseen` if the node has never asked for users; `indirect` if it gets them from a region, which reports on it. */
  readonly state: (typeof SHOP_STATES)[number]
  /** The last time at which an outdated list was current. */
  readonly asOfMs?: number | undefined
  readonly fault?: string | undefined
}

export interface UserList {
  /** The number of users that match the search. */
  readonly total: number
  readonly people: readonly User[]
  /** The roles that take no team. */
  readonly roles: readonly string[]
  /** The roles that are held for a team, such as `editor` in `editor:red`. */
  readonly teamRoles: readonly string[]
  readonly places: readonly string[]
  readonly shops: readonly Shop[]
}

export interface Invitation {
  readonly code: string
  readonly expires: string
}

export interface InvitedUser {
  readonly person: User
  readonly invitation: Invitation
}

/** The account details shown to a user who sets a password. */
export interface OwnAccount {
  readonly name: string
  readonly at: readonly string[]
  readonly allowsPin: boolean
}

/** The code is in the fragment, which reaches no proxy or log. */
export function invitationLink(nodeUrl: string, code: string): string {
  return `${nodeUrl.replace(/\/$/, '')}/_skerry/password#${code}`
}
