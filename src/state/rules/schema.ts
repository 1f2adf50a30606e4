import type { FuncKeywordDefinition, Options, ValidateFunction } from 'ajv'
import { messageOf, skerryError } from '../../core/errors.ts'
import { parsing } from '../../core/json.ts'
import { printing } from '../../core/print.ts'
import { atOnce, STEP_CHARACTERS, type Steps } from '../../core/turns.ts'

const OPTIONS: Options = {
  strict: true,
  strictTypes: false,
  strictTuples: false,
  strictRequired: false,
  logger: false,
  passContext: true,
}

/** Tests an array for duplicates, and returns true if it has none. Implements the schema keyword `uniqueItems`. */
type UniqueTest = (items: readonly unknown[]) => boolean

const UNIQUE_ITEMS: FuncKeywordDefinition = {
  keyword: 'uniqueItems',
  type: 'array',
  schemaType: 'boolean',
  error: { message: 'must NOT have duplicate items' },
  validate(this: UniqueTest | object | undefined, isAsked: boolean, items: readonly unknown[]) {
    // Ajv passes no test when it checks a schema against the meta-schema.
    const isUnique = typeof this === 'function' ? (this as UniqueTest) : testAtOnce
    return !isAsked || items.length < 2 || isUnique(items)
  },
}

const testAtOnce: UniqueTest = (items) => atOnce(areUnique(items))

/** True if no two elements are deeply equal. The order of an object's members does not matter. */
function* areUnique(items: readonly unknown[]): Steps<boolean> {
  const seen = new Set<unknown>()
  for (const item of items) {
    const { size } = seen
    const key = typeof item === 'number' ? item : yield* printing(item, 0, true)
    if (seen.add(key).size === size) return false
    // Pause after each element. V8 hashes long strings by length only, so one lookup can be slow.
    yield
  }
  return true
}

let validators: typeof import('./validators.ts') | undefined

/** Loads the JSON Schema libraries. Await it before creating the first {@link Schema}. */
export async function loadValidators(): Promise<void> {
  validators ??= await import('./validators.ts')
}

/** A JSON Schema, ready to check data. */
export class Schema {
  readonly #validate: ValidateFunction

  /**
   * @param name the label of this schema in error messages
   * @param schema a JSON Schema; read as draft 2020-12, unless its `$schema` names draft-07
   * @throws SKERRY_OPTION_INVALID if `schema` is not a valid JSON Schema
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

  /** Describes the first way in which the JSON text `data` violates the schema; undefined if it fits. */
  faultOf(data: string): string | undefined {
    return this.#faultIn(JSON.parse(data), testAtOnce)
  }

  /**
   * Describes the first schema violation of a JSON text, if any. Works in steps that let the caller pause.
   *
   * The validator can't pause, and its check for duplicates is slow. So it first runs as if no array had duplicates,
   * and the arrays are then checked in steps. If one has duplicates, the validator runs again with that knowledge.
   */
  *checking(data: string): Steps<string | undefined> {
    if (data.length < STEP_CHARACTERS) return this.faultOf(data)
    const value = yield* parsing(data)
    const assumed = new Set<readonly unknown[]>()
    yield
    const fault = this.#faultIn(value, (items) => assumed.add(items).size > 0)
    const results = new Map<readonly unknown[], boolean>()
    for (const items of assumed) results.set(items, yield* areUnique(items))
    if (![...results.values()].includes(false)) return fault
    yield
    return this.#faultIn(value, (items) => results.get(items) ?? testAtOnce(items))
  }

  #faultIn(value: unknown, isUnique: UniqueTest): string | undefined {
    if (this.#validate.call(isUnique, value)) return undefined
    const [error] = this.#validate.errors!
    const where = error!.instancePath === '' ? 'the data' : `'${error!.instancePath}'`
    return `${where} ${error!.message}`
  }
}
