import type { FollowerList } from './handout.ts'

/** The users who can sign in at a node, and the age of the user list there and at its followers. */
export interface PeopleStatus {
  /** The number of users who can sign in at this node. */
  readonly count: number
  /** The users who are locked out after too many wrong passwords. */
  readonly locked: readonly string[]
  /** The list from the leader, with `peopleFromLeader`. */
  readonly list?: {
    readonly place: string | undefined
    /** The last time at which the list was known to be up to date; undefined without a list. */
    readonly asOfMs: number | undefined
    /** True while a change of users at the top leader would arrive at once. */
    readonly current: boolean
    /** The reason why the last link brought no list, or an empty one. */
    readonly fault: string | undefined
  }
  /** True if the server that has the links of a shared store has another token file than this one. */
  readonly fileDiffers: boolean
  /** Set with `managePeople`. */
  readonly managed?: true
  /** Set while the token file is older than this revision, which the store has seen. */
  readonly missingRevision?: number
  readonly followers: readonly FollowerList[]
}
