import type { Plugin } from '../../server/feature.ts'
import { membersByGlob } from '../../server/options/kinds.ts'
import { group } from '../../server/options/option.ts'
import type { IndexStatus } from './index.ts'

export type { IndexStatus }

const options = group('Data', {
  index: {
    kind: membersByGlob,
    text: 'Member of the data to [index](data.md#indexes) for the entries of a glob, such as `articles/*=barcode`.',
    default: {},
  },
  unique: {
    kind: membersByGlob,
    text: 'Member whose value must be [unique](reference/data.md#unique-members) among the entries of a glob, such as `users/*=email`.',
    default: {},
  },
})

export const indexes: Plugin = {
  options,
  open: async (context) => (await import('./server/feature.ts')).indexesFeature(context),
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** The state and size of each index, and the duplicate values of its unique members. */
    readonly indexes: readonly IndexStatus[]
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof options> {}
}
