import { skerryError } from '../../core/errors.ts'
import { unknownOptionError } from '../../core/removed.ts'
import type { Kind } from './kinds.ts'

/** A node option. Its type, validation, flag, environment variable and documentation derive from this. */
export interface Option {
  readonly kind: Kind
  /** The option's description, in Markdown. The command-line help shows its first sentence. */
  readonly text: string
  readonly default?: unknown
  /** A description of the option's default for the help text, if the default value does not explain itself. */
  readonly unset?: string
  /**
   * The name for the option's CLI flag and environment variable, or false for no flag. Config files and code accept
   * this name as well as the option's own name.
   */
  readonly flag?: string | false
  /** The help of the flag `--no-…`, for a toggle that is on by default. */
  readonly negation?: string
  /** The nested config field that receives this option's value, as a dotted path such as `tls.cert`. */
  readonly into?: string
  /** Options that must be given with this one. */
  readonly needs?: readonly string[]
  /** True if the option chooses where the data is kept. Only one such option may be given. */
  readonly isStorage?: true
  readonly group?: string
}

export type Table = Readonly<Record<string, Option>>

type Values = Record<string, unknown>
type In<O> = O extends { kind: Kind<infer T> } ? T : never
type Out<O> = O extends { kind: Kind<never, infer T> } ? T : never
type SingleText<O> = string[] extends In<O> ? string : never

/** The type of the user's configuration, before validation, for the option definitions `T`. */
export type Given<T> = {
  readonly [N in keyof T]?: In<T[N]> | (T[N] extends { flag: unknown } ? never : SingleText<T[N]>)
} & {
  readonly [N in keyof T as T[N] extends { flag: infer Flag extends string } ? Flag : never]?:
    In<T[N]> | SingleText<T[N]>
}

export type Checked<T> = { readonly [N in keyof T]?: Out<T[N]> }

export type Completed<T> = {
  readonly [N in keyof T]: T[N] extends { default: unknown } ? Out<T[N]> : Out<T[N]> | undefined
}

export function group<const T extends Table>(heading: string, options: T): T {
  const rows = Object.entries(options).map(([name, row]) => [name, { ...row, group: heading }])
  return Object.fromEntries(rows) as T
}

/** Describes the default of an option in Markdown. */
export function defaultText({ unset, default: value }: Option): string {
  if (typeof value === 'number') return unset === undefined ? `${value}` : `${value}, ${unset}`
  if (typeof value === 'boolean') return value ? 'on' : 'off'
  return unset ?? (typeof value === 'string' ? `\`${value}\`` : 'none')
}

/**
 * Validates the given options. In the result, each has its main name, even if it was given under its flag's name.
 * @param label names an option in errors, as the user wrote it
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID, SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED
 */
export function checkOptions(table: Table, given: object, label = (name: string) => name): Values {
  const rows = Object.entries(table)
  const checked: Values = {}
  for (const [written, value] of Object.entries<unknown>({ ...given })) {
    const row = rows.find(([name, { flag }]) => name === written || flag === written)
    if (row === undefined) throw unknownOptionError(written, label(written))
    if (value === undefined) continue
    const [name, { kind, flag = name }] = row
    if (name in checked) {
      const why = `'${name}' and '${flag}' are one option; leave one of them out`
      throw skerryError('OPTION_INVALID', label(written), 'given twice', why)
    }
    const isListOfOne = kind.repeats && written === flag && typeof value === 'string'
    checked[name] = kind.read(label(written), (isListOfOne ? [value] : value) as never)
  }
  return checked
}

/**
 * Turns flat options into nested objects; for example, `tlsCert` moves into the object `tls`.
 * @throws SKERRY_OPTION_INVALID if an option is given without another option that it requires
 */
export function nestOptions(table: Table, checked: Values, label = (name: string) => name): Values {
  const placeOf = (name: string) => (table[name]!.into ?? name).split('.')
  const outerFirst = Object.keys(checked).sort((a, b) => placeOf(a).length - placeOf(b).length)
  let nested: Values = {}
  for (const name of outerFirst) nested = withField(nested, placeOf(name), checked[name])
  for (const name of outerFirst) {
    const missing = table[name]!.needs?.find((other) => !hasField(nested, placeOf(other)))
    if (missing === undefined) continue
    throw skerryError('OPTION_INVALID', label(missing), 'missing', `${label(name)} needs it`)
  }
  return nested
}

function withField(
  outer: Values | undefined,
  [name = '', ...rest]: string[],
  value: unknown,
): Values {
  const inner = rest.length === 0 ? value : withField(outer?.[name] as Values, rest, value)
  return { ...outer, [name]: inner }
}

function hasField(outer: unknown, [name, ...rest]: string[]): boolean {
  return outer !== undefined && (name === undefined || hasField((outer as Values)[name], rest))
}

/**
 * Checks that at most one option selects where the data is stored.
 * @throws SKERRY_OPTION_INVALID
 */
export function assertOneStorage(
  table: Table,
  checked: Values,
  label = (name: string) => name,
): void {
  const [first, second] = Object.keys(table)
    .filter((name) => table[name]!.isStorage && checked[name])
    .reverse()
  if (first === undefined || second === undefined) return
  const why = `'${label(second)}' is set too; leave one of them out`
  throw skerryError('OPTION_INVALID', label(first), 'given', why)
}
