import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { assertKey } from '../../core/path.ts'
import { checkLocalPath } from '../../core/local-path.ts'
import { placeholderMistake } from '../../core/mistakes/placeholder.ts'
import { isRecord } from '../../core/value.ts'

/** The type of a configuration option. It validates the user's value (`In`) and converts it to `Out`. */
export interface Kind<In = never, Out = unknown> {
  /**
   * Validates and converts an option's value, which may have any type at run time. Reading a result again is safe.
   * @throws SKERRY_OPTION_INVALID with the option's `name` in the message
   */
  readonly read: (name: string, value: In) => Out
  /** The JSON Schema for config files. Without it, only programs can set the option. */
  readonly schema?: object
  /** Parses the option's value from a flag or environment variable. If absent, the option can't be set that way. */
  readonly parse?: (text: string) => unknown
  /** The value's name in the help, such as `<dir>`. */
  readonly placeholder?: string
  /** True if the flag may be repeated. */
  readonly repeats?: true
}

/** The maximum number of elements in a list option, and of paths in an option that maps paths to values. */
const MAX_ELEMENTS = 1024

export function invalid(name: string, value: unknown, why: string): never {
  throw skerryError('OPTION_INVALID', name, describeValue(value), why)
}

/** Describes a value for an error message. Omits the contents of objects, which may hold secrets. */
function describeValue(value: unknown): unknown {
  if (typeof value === 'string') return `'${value}'`
  if (Array.isArray(value)) return 'this list'
  return isRecord(value) ? 'this object' : value
}

/** Defines an option type that can be set only in code, such as a function. `holds` validates the value. */
export function value<T>(expected: string, holds: (value: T) => boolean): Kind<T, T> {
  return { read: (name, given) => (holds(given) ? given : invalid(name, given, `use ${expected}`)) }
}

export const toggle: Kind<boolean, boolean> = {
  ...value('true or false', (given) => typeof given === 'boolean'),
  schema: { type: 'boolean' },
  parse: (given) => (given === 'true' || given === 'false' ? given === 'true' : given),
}

export function whole(
  placeholder: string,
  minimum: number,
  maximum?: number,
): Kind<number, number> {
  const range = maximum === undefined ? `, at least ${minimum}` : ` from ${minimum} to ${maximum}`
  const holds = (given: number) =>
    Number.isSafeInteger(given) && given >= minimum && given <= (maximum ?? Infinity)
  return {
    ...value(`a whole number${range}`, holds),
    schema: { type: 'integer', minimum, maximum },
    parse: (given) => (/^-?\d{1,15}$/.test(given) ? Number(given) : given),
    placeholder,
  }
}

/** Defines an option type for non-empty strings that satisfy `rule`. A RegExp also goes into the JSON Schema. */
export function text(
  placeholder: string,
  expected = 'a non-empty string',
  rule: RegExp | ((text: string) => boolean) = () => true,
): Kind<string, string> {
  const isPattern = rule instanceof RegExp
  const holds = (given: string) =>
    typeof given === 'string' && given !== '' && (isPattern ? rule.test(given) : rule(given))
  return {
    ...value(expected, holds),
    schema: { type: 'string', minLength: 1, ...(isPattern && { pattern: rule.source }) },
    parse: String,
    placeholder,
  }
}

export function oneOf<const T extends string>(placeholder: string, all: readonly T[]): Kind<T, T> {
  const kind = value<T>(`one of ${all.join(', ')}`, (given) => all.includes(given))
  return { ...kind, schema: { enum: all }, parse: String, placeholder }
}

export const file = text('<file>', 'the path of a file')
const anyDirectory = text('<dir>', 'the path of a directory')

export const directory: typeof anyDirectory = {
  ...anyDirectory,
  read: (name, given) => checkLocalPath(name, anyDirectory.read(name, given)),
}

const anyPattern = text('<path>', 'a path or glob')

/** The option type for a path, a glob or `**`. A bad path throws SKERRY_PATH_INVALID or SKERRY_PATH_RESERVED. */
export const pattern: typeof anyPattern = {
  ...anyPattern,
  read(name, given) {
    assertKey(anyPattern.read(name, given))
    refusePlaceholder(name, given)
    return given
  },
}

/** @throws SKERRY_OPTION_INVALID if a path or glob has a segment such as `{team}` or `:id` */
export function refusePlaceholder(name: string, path: string): void {
  const mistake = placeholderMistake(path)
  if (mistake !== undefined) invalid(name, path, mistake)
}

/** Extends an option type for an object whose keys are paths or globs, so that it checks these keys. */
export function keyedByPattern<T extends object>(kind: Kind<T, T>): Kind<T, T> {
  return {
    ...kind,
    read(name, given) {
      const read = kind.read(name, given)
      for (const path of Object.keys(read)) pattern.read(name, path)
      return read
    },
  }
}

export function list<In, Out>(
  each: Kind<In, Out>,
  most = MAX_ELEMENTS,
): Kind<readonly In[], readonly Out[]> {
  const expected = `use a list of at most ${most} elements`
  return {
    ...each,
    repeats: true,
    schema: { type: 'array', items: each.schema },
    read(name, given) {
      if (!Array.isArray(given) || given.length > most) invalid(name, given, expected)
      return Object.freeze(given.map((element: In) => each.read(name, element)))
    },
  }
}

/** Defines an option type with one value per path or glob: `{ 'docs/*': 10 }`, or as flags give it, `['docs/*=10']`. */
export function byPath<In, Out>(
  placeholder: string,
  each: Kind<In, Out>,
): Kind<Readonly<Record<string, In>> | readonly string[], Readonly<Record<string, Out>>> {
  const pairs = list(text(placeholder, `the form ${placeholder}`, /^[^=]+=.+$/))
  return {
    ...pairs,
    schema: { anyOf: [pairs.schema, { type: 'object', additionalProperties: each.schema }] },
    read(name, given) {
      const isList = Array.isArray(given)
      if (!isList && !isRecord(given)) invalid(name, given, 'use an object with values by path')
      const entries = isList ? parsePairs(pairs.read(name, given), each) : Object.entries(given)
      if (entries.length > MAX_ELEMENTS) invalid(name, given, `use at most ${MAX_ELEMENTS} paths`)
      const checked = entries.map(([path, one]): [string, Out] => {
        assertPath(name, path)
        return [path, each.read(`${name}['${path}']`, one as In)]
      })
      return Object.freeze(Object.fromEntries(checked))
    },
  }
}

/** Parses `path=value` flags. For a repeated path, the last value wins, except that lists are concatenated. */
function parsePairs(pairs: readonly string[], each: Kind): [string, unknown][] {
  const values = new Map<string, unknown>()
  for (const pair of pairs) {
    const path = pair.slice(0, pair.indexOf('='))
    const one = each.parse?.(pair.slice(path.length + 1))
    values.set(path, each.repeats ? [values.get(path) ?? [], one].flat() : one)
  }
  return [...values]
}

function assertPath(name: string, path: string): void {
  try {
    assertKey(path)
  } catch (error) {
    throw skerryErrorFrom(error, 'OPTION_INVALID', name, path, messageOf(error))
  }
  refusePlaceholder(name, path)
}

export function object<T extends object>(
  fields: { readonly [Name in keyof T]-?: Kind },
  required: readonly (keyof T & string)[],
): Kind<T, T> {
  const kinds = Object.entries<Kind>(fields)
  const properties = Object.fromEntries(kinds.map(([name, { schema }]) => [name, schema ?? false]))
  return {
    schema: { type: 'object', properties, required, additionalProperties: false },
    read(name, given) {
      const expected = `use an object with ${Object.keys(fields).join(', ')}`
      if (!isRecord(given)) invalid(name, given, expected)
      const unknown = Object.keys(given).find((field) => !Object.hasOwn(fields, field))
      if (unknown !== undefined) throw skerryError('OPTION_UNKNOWN', `${name}.${unknown}`)
      for (const [field, kind] of kinds) {
        const isChecked = given[field] !== undefined || required.some((one) => one === field)
        if (isChecked) kind.read(`${name}.${field}`, given[field] as never)
      }
      return Object.freeze({ ...given })
    },
  }
}

/** The option type for an object of nested options. The feature that owns the option validates the contents. */
export function nested<T>(): Kind<T, T> {
  return { ...value<T>('an object with options', isRecord), schema: { type: 'object' } }
}

/** Makes a parser for an object option that also accepts a string. A string `s` stands for `{ [field]: s }`. */
export function orText<T>(
  full: Kind<T, T>,
  field: keyof T,
  short: Kind<string, string>,
): Kind<T | string, T> {
  return {
    ...short,
    schema: { anyOf: [short.schema, full.schema] },
    read: (name, given) =>
      typeof given === 'string'
        ? ({ [field]: short.read(name, given) } as T)
        : full.read(name, given),
  }
}
