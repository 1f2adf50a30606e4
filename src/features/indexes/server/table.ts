import { membersByGlob } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

export const indexOptions = group('Data', {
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
