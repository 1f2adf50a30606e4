import type { FuncKeywordDefinition, Options, ValidateFunction } from 'ajv'
import { messageOf, skerryError } from '../../core/errors.ts'

const OPTIONS: Options = {
  strict: true,
  strictTypes: false,
  strictTuples: false,
  strictRequired: false,
  logger: false,
}

const UNIQUE_ITEMS: FuncKeywordDefinition = {
  keyword: 'uniqueItems',
  type: 'array',
  schemaType: 'boolean',
  error: { message: 'must NOT have duplicate items' },
  validate: (isAsked: boolean, items: readonly unknown[]) => !isAsked || areUnique(items),
}

/** Compares elements deeply, ignoring the order of members. */
function areUnique(items: readonly unknown[]): boolean {
  // Sorting numbers is faster than putting them into a set.
  const numbers = new Float64Array(items.filter((item) => typeof item === 'number')).sort()
  if (numbers.some((number, at) => number === numbers[at + 1])) return false
  const others = items.filter((item) => typeof item !== 'number')
  return new Set(others.map(sortedJson)).size === others.length
}

function sortedJson(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map(sortedJson).join()}]`
  const members = value as Record<string, unknown>
  const member = (name: string) => `${JSON.stringify(name)}:${sortedJson(members[name])}`
  return `{${Object.keys(members).sort().map(member).join()}}`
}

let validators: typeof import('./validators.ts') | undefined

/** Loads the validator. Await it before creating the first {@link Schema}. */
export async function loadValidators(): Promise<void> {
  validators ??= await import('./validators.ts')
}

/** A JSON Schema, ready to check data. */
export class Schema {
  readonly #validate: ValidateFunction

  /**
   * @param name what the schema is for, in messages
   * @param schema 2020-12, unless its `$schema` says draft-07
   * @throws SKERRY_OPTION_INVALID if it is not a schema
   */
  constructor(name: string, schema: Readonly<Record<string, unknown>>) {
    if (validators === undefined) throw new TypeError('loadValidators() comes first')
    const { Ajv, Ajv2020, formats } = validators
    const { $schema } = schema
    const old = typeof $schema === 'string' && $schema.includes('draft-07')
    const ajv = old ? new Ajv(OPTIONS) : new Ajv2020(OPTIONS)
    formats.default(ajv)
    // Ajv's own `uniqueItems` takes quadratic time.
    ajv.removeKeyword('uniqueItems').addKeyword(UNIQUE_ITEMS)
    try {
      this.#validate = ajv.compile(schema)
    } catch (error) {
      throw skerryError('OPTION_INVALID', name, 'this schema', messageOf(error))
    }
  }

  /** @throws SKERRY_SCHEMA_VIOLATED */
  assert(path: string, data: string): void {
    if (this.#validate(JSON.parse(data))) return
    const [error] = this.#validate.errors!
    const where = error!.instancePath === '' ? 'the data' : `'${error!.instancePath}'`
    throw skerryError('SCHEMA_VIOLATED', path, `${where} ${error!.message}`)
  }
}
