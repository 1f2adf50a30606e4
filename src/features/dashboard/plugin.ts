import type { Plugin } from '../../server/feature.ts'

/**
 * The directory of the built page, beside `dist/src`. The URL holds in the bundled command line too, since its
 * chunks lie as deep as this file.
 */
const BUNDLE = new URL('../../../dashboard/', import.meta.url)

export const dashboard: Plugin = {
  open: async (context) => (await import('./server/feature.ts')).dashboardFeature(context, BUNDLE),
}
