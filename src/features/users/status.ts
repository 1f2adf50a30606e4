import type { FollowerList } from './handout.ts'

/** Who can sign in at a node, and how old that knowledge is there and at its followers. */
export interface PeopleStatus {
  /** The number of users who can sign in at this node. */
  readonly count: number
  /** Those of them whom too many wrong passwords have locked out. */
  readonly locked: readonly string[]
  /** The list from the leader, with `peopleFromLeader`. */
  readonly list?: {
    readonly place: string | undefined
    /** The last time at which it was known to be the office's newest; undefined without a list. */
    readonly asOfMs: number | undefined
    /** True while a change at the office would arrive at once. */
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
