import { skerryError } from '../../core/errors.ts'
import type { Plugin } from '../../server/feature.ts'
import { toggle } from '../../server/options/kinds.ts'
import { group } from '../../server/options/option.ts'
import type { PeopleStatus } from './status.ts'

export type { PeopleStatus }

const peopleOptions = group('Access', {
  peopleFromLeader: {
    kind: toggle,
    text: 'Take [people and tokens](people.md) from the leader, and keep them for when it is out of reach. Callers then need a token.',
    default: false,
  },
})

export const people: Plugin = {
  options: peopleOptions,
  adjust(options) {
    if (!options.peopleFromLeader) return options
    if (options.leader === undefined)
      throw skerryError('OPTION_INVALID', 'peopleFromLeader', true, "name the 'leader' too")
    return { ...options, authenticates: true }
  },
  async open(context) {
    // Only nodes with tokens load the schema validator and the JWT library.
    return context.options.authenticates
      ? (await import('./server/feature.ts')).peopleFeature(context)
      : (await import('./server/absent.ts')).withoutPeople
  },
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** Absent at a node that has no people, and neither takes nor hands out any. */
    readonly people?: PeopleStatus
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof peopleOptions> {}
}
