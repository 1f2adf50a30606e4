/**
 * The stages of rolling out a setting to one node. Skerry sets `received` once the setting is replicated. The
 * application on that node reports `refused`, `applied` and `in use`.
 */
export const ROLLOUT_STATES = ['waiting', 'received', 'refused', 'applied', 'in use'] as const
export type RolloutState = (typeof ROLLOUT_STATES)[number]

/** The progress of one node in applying a setting. Times are milliseconds since the epoch. */
export interface RolloutNode {
  readonly node: string
  /** The stage that the setting's current version has reached on this node. */
  readonly state: RolloutState
  /** The version of the setting that the node applied last. `sinceMs` is the time of that, by the node's own clock. */
  readonly version?: string | undefined
  readonly sinceMs?: number | undefined
  readonly error?: string | undefined
  readonly linked: boolean
  readonly awaySinceMs?: number | undefined
}

/** A canary release: a change that goes to some nodes first. */
export interface Trial {
  readonly nodes: readonly string[]
  readonly state: 'running' | 'passed' | 'taken back'
  readonly reason?: string
}

/** The progress of a setting's current version among the peers of a node. */
export interface Rollout {
  readonly path: string
  /**
   * The `version` field in the setting's data, or else the setting's timestamp in nanoseconds. Undefined if the setting
   * does not exist.
   */
  readonly version: string | undefined
  readonly nodes: readonly RolloutNode[]
  /** The latest trial (canary release) of the setting that this node started. */
  readonly trial?: Trial | undefined
}

export function hasApplied({ state }: Pick<RolloutNode, 'state'>): boolean {
  return state === 'applied' || state === 'in use'
}

/** Returns the path of the entry that overrides a setting at one node during a trial (a canary release). */
export function trialPath(path: string, node: string): string {
  return `${path}@${node}`
}
