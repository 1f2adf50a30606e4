import { nothingToReport } from '../../core/fleet/findings.ts'
import type { FeatureNode, NodeContext, Plugin } from '../../server/feature.ts'

/** The internals of each node that has no accounts yet. */
export const contexts = new WeakMap<FeatureNode, NodeContext>()

/** Lets `addAccounts` reach a node's internals. Nothing else of the feature is loaded before that call. */
export const accounts: Plugin = {
  open: (context) => ({
    name: 'sign-up',
    diagnose: nothingToReport,
    attach: ({ node }) => void contexts.set(node, context),
  }),
}
