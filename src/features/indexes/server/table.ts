import { isMember, QUOTED } from '../../../core/query/field-name.ts'
import { byPath, list, text } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

const member = text('<field>', 'a field of the data, such as price or address.city', isMember)
const LISTED = new RegExp(`(?<=^|,)(?:${QUOTED}|[^,])*`, 'g')
const members = list(member)

/** Parser and schema for options that map a glob to JSON field names. A CLI flag separates the names by commas. */
const membersByGlob = byPath<string | readonly string[], readonly string[]>('<glob=field>', {
  repeats: true,
  parse: (given) => given.match(LISTED),
  schema: { anyOf: [member.schema, members.schema] },
  read: (name, given) => members.read(name, typeof given === 'string' ? [given] : given),
})

export const indexOptions = group('Data', {
  index: {
    kind: membersByGlob,
    text: 'Field to [index](queries.md#indexes) for the entries of a glob, such as `articles/*=barcode`.',
    default: {},
  },
  unique: {
    kind: membersByGlob,
    text: 'Field whose value must be [unique](queries.md#unique-fields) among the entries of a glob, such as `users/*=email`.',
    default: {},
  },
})
