import type { Applied } from '../../core/rollout.ts'
import type { Plugin } from '../../server/feature.ts'
import type { Rollout } from './rollout.ts'

export type { Applied }
export type { Rollout, RolloutNode, RolloutState, Trial } from './rollout.ts'

export const rollouts: Plugin = {
  open: async (context) => (await import('./server/feature.ts')).rolloutFeature(context),
}

declare module '../../server/feature.ts' {
  interface FeatureNode {
    /**
     * Reports whether this node's application has applied the setting stored at `path`. To report a refusal, pass an
     * `error`.
     * @throws SKERRY_NOT_FOUND, SKERRY_PATH_INVALID, SKERRY_REQUEST_INVALID
     * @example
     * await node.applied('settings/till', { version: 12, error: 'no such printer' })
     */
    applied(path: string, report?: Applied): Promise<void>
    /**
     * Reports which peers have applied the setting stored at `path`. Waits up to 4 s for idle peers to answer a ping.
     * @throws SKERRY_NOT_FOUND, SKERRY_PATH_INVALID
     */
    rollout(path: string): Promise<Rollout>
  }
}
