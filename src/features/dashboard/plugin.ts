import { pathToFileURL } from 'node:url'
import type { Plugin } from '../../server/feature.ts'
import type { DeletedPath } from './server/inspector.ts'
import type { SortedPaths } from './server/sorted-paths.ts'

export type { DeletedPath }

/**
 * The directory of the built dashboard, `dist/dashboard`. The relative URL also works from the bundled CLI, whose files
 * are nested as deeply as this one.
 */
const BUNDLE = new URL('../../../dashboard/', import.meta.url || pathToFileURL(__filename))

export const dashboard: Plugin = {
  open: async (context) => (await import('./server/feature.ts')).dashboardFeature(context, BUNDLE),
}

declare module '../../state/state.ts' {
  interface State {
    /**
     * Returns the sorted paths of all entries, from a cache for paging. Returns undefined if the paths don't fit the
     * cache, or if a read filter may hide entries. In that case, use {@link State.keys}.
     * @throws SKERRY_ROUTE_CLOSED
     */
    paths(): Promise<SortedPaths | undefined>
    /**
     * Lists recent deletes, newest first. Leaves out entries that a read filter would hide.
     * @param isAsked returns true for the paths to include
     * @throws SKERRY_ROUTE_CLOSED, SKERRY_FILTER_REFUSED
     */
    deletes(limit: number, isAsked?: (path: string) => boolean): Promise<DeletedPath[]>
  }
}
