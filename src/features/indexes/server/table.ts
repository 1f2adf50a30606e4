import { isField, QUOTED } from '../../../core/query/field-name.ts'
import { byPath, list, text } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

const field = text('<field>', 'a field of the data, such as price or address.city', isField)
const LISTED = new RegExp(`(?<=^|,)(?:${QUOTED}|[^,])*`, 'g')
const fields = list(field)

/** Parser and schema for options that map a glob to JSON field names. A CLI flag separates the names by commas. */
const fieldsByGlob = byPath<string | readonly string[], readonly string[]>('<glob=field>', {
  repeats: true,
  parse: (given) => given.match(LISTED),
  schema: { anyOf: [field.schema, fields.schema] },
  read: (name, given) => fields.read(name, typeof given === 'string' ? [given] : given),
})

export const indexOptions = group('Data', {
  index: {
    kind: fieldsByGlob,
    text: 'Field to [index](queries.md#indexes) for the entries of a glob, such as `articles/*=barcode`.',
    default: {},
  },
  unique: {
    kind: fieldsByGlob,
    text: 'Field whose value must be [unique](queries.md#unique-fields) among the entries of a glob, such as `users/*=email`.',
    default: {},
  },
})
