import type { Plugin } from '../../server/feature.ts'
import type { DeletedPath } from './server/inspector.ts'
import type { SortedPaths } from './server/sorted-paths.ts'

export type { DeletedPath }

/**
 * The directory of the built page, beside `dist/src`. The URL holds in the bundled command line too, since its
 * chunks lie as deep as this file.
 */
const BUNDLE = new URL('../../../dashboard/', import.meta.url)

export const dashboard: Plugin = {
  open: async (context) => (await import('./server/feature.ts')).dashboardFeature(context, BUNDLE),
}

declare module '../../state/state.ts' {
  interface State {
    /**
     * Returns all paths in order, from a cache for paging. Returns undefined if they are too many, or if a read filter
     * may hide entries; use {@link State.keys} then.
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
