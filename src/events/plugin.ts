import { nothingToReport } from '../core/fleet/findings.ts'
import { skerryError } from '../core/errors.ts'
import { isRecord } from '../core/value.ts'
import type { Plugin } from '../server/feature.ts'
import type { Coordinator } from './coordinator.ts'
import { eventOptions, type UrlConsumerOptions } from './server/table.ts'
import type { CoordinatorStatus } from './status.ts'

export type { ServerEventsOptions } from './server/options.ts'
export type { UrlConsumerOptions } from './server/table.ts'

export const events: Plugin = {
  fromCommand(given) {
    if (!given.events && !hasConsumers(given)) return given
    // A lone node keeps events for its consumers.
    const events = given.events ?? (given.cluster ? undefined : {})
    return {
      ...withSharing(given),
      events,
      cluster: { advertise: given.advertise, ...given.cluster },
    }
  },
  options: eventOptions,
  adjust(all) {
    if (all.events === undefined && !hasConsumers(all)) return all
    // The default of one replica would hardly be that of the other members.
    if (all.events === undefined && all.cluster !== undefined) {
      const why = "this member keeps no events; give it the cluster's 'replicationFactor'"
      throw skerryError('OPTION_INVALID', 'consumers', 'used', why)
    }
    const { events = {}, cluster = {} } = all
    const files = Object.values(all.consumers).flatMap((one) => [one.secretFile, one.headersFile])
    const privatePaths = [...all.privatePaths, events.exportDirectory, ...files]
    return { ...withSharing(all), events, cluster, privatePaths }
  },
  async open(context) {
    const given = context.options.events
    if (given === undefined)
      return { name: 'events', diagnose: nothingToReport, members: withoutEvents }
    return (await import('./server/feature.ts')).eventsFeature(context, given)
  },
  async restored(engines) {
    const hints = engines.get('hints')
    if (hints === undefined) return
    const { KnownMembers } = await import('./server/known-members.ts')
    await new KnownMembers(hints).setRefilling(true)
  },
}

interface Sharing {
  readonly cluster?: object | undefined
  readonly consumers?: Readonly<Record<string, UrlConsumerOptions>> | undefined
}

function hasConsumers({ consumers }: Sharing): boolean {
  return isRecord(consumers) && Object.keys(consumers).length > 0
}

/** Fills in each consumer's `shared`, before the node gets a cluster of its own. The options may be unchecked yet. */
function withSharing<T extends Sharing>(options: T): T {
  if (!hasConsumers(options)) return options
  const hasCluster = options.cluster !== undefined
  const consumers = Object.entries(options.consumers!).map(([name, one]) => [
    name,
    isRecord(one) ? { ...one, shared: one.shared ?? hasCluster } : one,
  ])
  return { ...options, consumers: Object.fromEntries(consumers) as Sharing['consumers'] }
}

const withoutEvents = {
  get events(): never {
    throw skerryError('OPTION_INVALID', 'events', undefined, 'set it, to have this node keep them')
  },
}

declare module '../server/feature.ts' {
  interface FeatureNode {
    /**
     * The coordinator of this node's events; see `createCoordinator`.
     * @throws SKERRY_OPTION_INVALID if the node was made without the option `events`
     */
    readonly events: Coordinator
  }
}

declare module '../server/health/health.ts' {
  interface NodeStatus {
    readonly events?: CoordinatorStatus
  }
}

declare module '../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof eventOptions> {}
}
