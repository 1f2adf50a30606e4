import type { Plugin } from '../../server/feature.ts'
import type { DeletedPath } from './server/inspector.ts'
import type { SortedPaths } from './server/sorted-paths.ts'

export type { DeletedPath }

/**
 * The directory of the built dashboard, beside `dist/src`. The relative URL also works in the bundled CLI, whose files
 * are at the same directory depth as this one.
 */
const BUNDLE = new URL('../../../dashboard/', import.meta.url)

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
     * Lists recent deletes, newest first. Entries that a read filter hid are left out.
     * @param isAsked selects the paths
     * @throws SKERRY_ROUTE_CLOSED, SKERRY_FILTER_REFUSED
     */
    deletes(limit: number, isAsked?: (path: string) => boolean): Promise<DeletedPath[]>
  }
}
