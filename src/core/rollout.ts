/** Stands for the page that a node serves with `--app`, wherever a rollout has a path. */
export const APP_PATH = '_skerry/app'

/** A program's report on a setting. */
export interface Applied {
  /**
   * The version that it means: the later of the entry's `created` and `updated`, or the member `version` of its data.
   * Default: the present one, which may be newer than the one that the program has read.
   */
  readonly version?: bigint | number | string | undefined
  /** The reason for refusing that version. */
  readonly error?: string | undefined
  /** True once the version is at work, where that comes later than applying it. */
  readonly inUse?: boolean | undefined
}

/** The steps of a version at a node. The link tells `received`; the node's program tells the later ones. */
export const ROLLOUT_STATES = ['waiting', 'received', 'refused', 'applied', 'in use'] as const
export type RolloutState = (typeof ROLLOUT_STATES)[number]

/** One node in a rollout. Times are milliseconds since the epoch. */
export interface RolloutNode {
  readonly node: string
  /** The progress of the present version at this node. */
  readonly state: RolloutState
  /** The version that it applied last, and when by its own clock. */
  readonly version?: string | undefined
  readonly sinceMs?: number | undefined
  /** Its reason for refusing the present version. */
  readonly error?: string | undefined
  readonly linked: boolean
  readonly awaySinceMs?: number | undefined
}

/** A change that goes to some nodes first. */
export interface Trial {
  readonly nodes: readonly string[]
  readonly state: 'running' | 'passed' | 'taken back'
  /** The reason for taking it back. */
  readonly reason?: string
}

/** The progress of a setting's present version among the peers of a node. */
export interface Rollout {
  readonly path: string
  /** The member `version` of its data, or else its time in nanoseconds; undefined if nothing is stored. */
  readonly version: string | undefined
  readonly nodes: readonly RolloutNode[]
  /** The latest trial that this node began. */
  readonly trial?: Trial | undefined
}

/** The entry that takes the place of a setting at one node during a trial. */
export function trialPath(path: string, node: string): string {
  return `${path}@${node}`
}

export function hasApplied({ state }: Pick<RolloutNode, 'state'>): boolean {
  return state === 'applied' || state === 'in use'
}
