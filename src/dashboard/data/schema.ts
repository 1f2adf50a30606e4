import { FILE_HASH } from '../../core/file.ts'
import { fieldsOf, visible } from '../json.ts'

/** The parts of a JSON Schema that shape a form. Checking the data is left to the node. */
export interface Schema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly title?: string
  readonly description?: string
  readonly enum?: readonly unknown[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
  readonly items?: Schema
}

/** The control with which a field is edited. */
export type Kind = 'text' | 'number' | 'flag' | 'choice' | 'file' | 'object' | 'list' | 'json'

const KINDS: Readonly<Record<string, Kind>> = {
  ...{ string: 'text', number: 'number', integer: 'number' },
  ...{ boolean: 'flag', object: 'object', array: 'list' },
}

/** Follows a reference within the schema, such as `#/$defs/address`. */
export function resolved(schema: Schema | undefined, root: Schema | undefined): Schema {
  const steps = schema?.$ref?.startsWith('#') ? schema.$ref.split('/').slice(1) : undefined
  const target = steps?.reduce<unknown>(
    (outer, step) => (outer as Record<string, unknown> | undefined)?.[step],
    root,
  )
  return { ...(target as Schema | undefined), ...schema }
}

/** Lists the fields that a schema names, in its order. */
export function namesIn({ properties = {}, required = [] }: Schema): string[] {
  return [...new Set([...Object.keys(properties), ...required])]
}

/**
 * Picks the input control for a value. Uses JSON if a plain control would alter it, or the schema expects another type.
 * @param value its JSON text; undefined if the field is not there
 */
export function kindOf(value: string | undefined, schema: Schema): Kind {
  if (schema.enum !== undefined) return 'choice'
  const expected = [schema.type ?? []].flat().flatMap((type) => KINDS[type] ?? [])
  if (value === undefined || value === 'null') {
    if (namesIn(schema).includes('$file')) return 'file'
    return expected[0] ?? (value === undefined ? 'text' : 'json')
  }
  const kind = kindOfValue(value)
  return kind === 'file' || expected.length === 0 || expected.includes(kind) ? kind : 'json'
}

function kindOfValue(value: string): Kind {
  if (value.startsWith('{')) {
    return FILE_HASH.test(fieldsOf(value).get('$file')?.slice(1, -1) ?? '') ? 'file' : 'object'
  }
  if (value.startsWith('[')) return 'list'
  if (!value.startsWith('"')) return /^[tf]/.test(value) ? 'flag' : 'number'
  const text = JSON.parse(value) as string
  // A text box drops carriage returns, and hides invisible characters.
  return visible(text) === text && !/\p{Cs}/u.test(text) ? 'text' : 'json'
}
