import { clusterOptions } from '../server/cluster/table.ts'
import { eventOptions } from '../server/events/table.ts'
import {
  combineOptions,
  completeOptions,
  type OptionTable,
  type ResolvedOptions,
  type ServerConfig,
} from '../server/options/resolve.ts'
import { coreOptions } from '../server/options/table.ts'
import { withNodesKey } from '../server/pivot/options.ts'
import { pivotOptions } from '../server/pivot/table.ts'

/** The options of `createServer`. */
export const nodeOptions: OptionTable = {
  ...coreOptions,
  ...clusterOptions,
  ...eventOptions,
  ...pivotOptions,
}

/**
 * Checks the options and fills in the defaults.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID, SKERRY_HOST_INSECURE, SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED
 */
export function resolveOptions(options: ServerConfig): ResolvedOptions {
  return combineOptions(withNodesKey(completeOptions({ ...nodeOptions }, options)))
}
