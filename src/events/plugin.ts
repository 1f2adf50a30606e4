import { nothingToReport } from '../core/fleet/findings.ts'
import { skerryError } from '../core/errors.ts'
import type { Plugin } from '../server/feature.ts'
import type { Coordinator } from './coordinator.ts'
import { eventOptions } from './server/table.ts'
import type { CoordinatorStatus } from './status.ts'

export type { ServerEventsOptions } from './server/options.ts'

export const events: Plugin = {
  fromCommand: (given) =>
    given.events ? { ...given, cluster: { advertise: given.advertise, ...given.cluster } } : given,
  options: eventOptions,
  adjust(all) {
    if (all.events === undefined) return all
    const privatePaths = [...all.privatePaths, all.events.exportDirectory]
    return { ...all, cluster: all.cluster ?? {}, privatePaths }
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
