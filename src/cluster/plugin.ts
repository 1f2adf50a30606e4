import { nothingToReport } from '../core/fleet/findings.ts'
import { skerryError } from '../core/errors.ts'
import type { Plugin } from '../server/feature.ts'
import type { Cluster } from './cluster.ts'
import type { MembershipStatus } from './server/membership.ts'
import { clusterOptions } from './server/table.ts'

export type { ServerClusterOptions } from './server/options.ts'

/** The plug-in that makes a node a member of a cluster. It loads its code only if the option `cluster` is set. */
export const cluster: Plugin = {
  fromCommand: (given) =>
    given.cluster ? { ...given, cluster: { advertise: given.advertise, ...given.cluster } } : given,
  options: clusterOptions,
  adjust(all) {
    if (all.cluster?.leaveOnShutdown === true && all.events !== undefined) {
      const why = 'this node keeps events, and its replicas would be given up at each stop'
      throw skerryError('OPTION_INVALID', 'leaveOnShutdown', true, why)
    }
    return { ...all, advertised: [...all.advertised, all.cluster?.advertise] }
  },
  async open(context) {
    const given = context.options.cluster
    if (given === undefined)
      return { name: 'cluster', diagnose: nothingToReport, members: withoutCluster }
    return (await import('./server/node.ts')).clusterFeature(context, given)
  },
  async restored(engines) {
    const engine = engines.get('cluster')
    if (engine) await (await import('./server/node.ts')).supersedeRegistry(engine)
  },
}

const withoutCluster = {
  get cluster(): never {
    throw skerryError('OPTION_INVALID', 'cluster', undefined, 'set it, to have this node join one')
  },
  joined: async (): Promise<Cluster> => withoutCluster.cluster,
}

declare module '../server/feature.ts' {
  interface FeatureNode {
    /**
     * The cluster of this node; see `createCluster`. Until the node has connected to the cluster, every method except
     * `worker` fails with SKERRY_CLUSTER_JOINING.
     * @throws SKERRY_OPTION_INVALID if the node was made without the option `cluster`
     */
    readonly cluster: Cluster
    /**
     * Resolves with the cluster once this node has joined it. Waits while the registry is
     * unreachable.
     * @throws SKERRY_OPTION_INVALID if the node was made without the option `cluster`
     * @throws SKERRY_CLUSTER_CLOSED if the node is closed before
     * @example
     * await node.listen()
     * const cluster = await node.joined()
     */
    joined(): Promise<Cluster>
  }
}

declare module '../server/health/health.ts' {
  interface NodeStatus {
    /** The node's cluster membership; absent if the option `cluster` is not set. */
    readonly cluster?: MembershipStatus
  }
}

declare module '../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof clusterOptions> {}
}
