import { skerryError } from '../../core/errors.ts'
import { isRecord } from '../../core/value.ts'
import { type Kind, text } from '../options/kinds.ts'

export type ByName<T> = Readonly<Record<string, T>>

const MAX_RECEIVERS = 100
const NAME = /^[\w.-]{1,64}$/

/**
 * The type of an option that lists receivers by name.
 * @param fields the required fields of one, for error messages
 */
export function receiversByName<T>(one: Kind<T, T>, fields: string): Kind<ByName<T>, ByName<T>> {
  const propertyNames = text('<name>', 'a name', NAME).schema
  return {
    schema: { type: 'object', propertyNames, additionalProperties: one.schema },
    read(option, given) {
      // A misplaced value may be the URL, which can hold a secret. So these errors repeat none.
      const refusal = (why: string) => skerryError('OPTION_INVALID', option, 'used', why)
      if (!isRecord(given) || !Object.values(given).every(isRecord))
        throw refusal(`use { NAME: { ${fields} } }`)
      const all = Object.entries(given)
      if (all.length > MAX_RECEIVERS) throw refusal(`use at most ${MAX_RECEIVERS}`)
      if (!all.every(([name]) => NAME.test(name)))
        throw refusal('use names of 1 to 64 of A-Z a-z 0-9 _ . -')
      return Object.fromEntries(
        all.map(([name, fields]) => [name, one.read(`${option}.${name}`, fields)]),
      )
    },
  }
}
