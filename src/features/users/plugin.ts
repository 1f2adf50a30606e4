import { skerryError } from '../../core/errors.ts'
import type { Plugin } from '../../server/feature.ts'
import { userOptions } from './server/table.ts'
import type { PeopleStatus } from './status.ts'

export type { PeopleStatus }

export const users: Plugin = {
  options: userOptions,
  adjust(options) {
    if (options.managePeople && options.leader !== undefined)
      throw skerryError(
        'OPTION_INVALID',
        'managePeople',
        true,
        'set it at the leader, not at a follower',
      )
    if (options.managePeople && options.tokenFile === undefined)
      throw skerryError('OPTION_INVALID', 'managePeople', true, "name the 'tokenFile' too")
    if (!options.peopleFromLeader) return options
    if (options.leader === undefined)
      throw skerryError('OPTION_INVALID', 'peopleFromLeader', true, "name the 'leader' too")
    if (options.secretFile !== undefined && options.peerTokenFile !== undefined) {
      const why =
        "a node with 'secretFile' never shows its token, so its place is unknown; give one of the two"
      throw skerryError('OPTION_INVALID', 'peerTokenFile', options.peerTokenFile, why)
    }
    return { ...options, authenticates: true }
  },
  async open(context) {
    // Only nodes with tokens load the schema validator and the JWT library.
    return context.options.authenticates
      ? (await import('./server/feature.ts')).usersFeature(context)
      : (await import('./server/absent.ts')).withoutUsers
  },
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** Absent at a node that has no users, and neither receives nor sends a user list. */
    readonly people?: PeopleStatus
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof userOptions> {}
}
