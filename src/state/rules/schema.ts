import type { Ajv, ErrorObject, FuncKeywordDefinition, Options } from 'ajv'
import { CommaList } from '../../core/comma-list.ts'
import { messageOf, skerryError } from '../../core/errors.ts'
import { allErrorsFinder, issueOf, issuesOf } from './ajv-issues.ts'
import { hasAlternatives } from './ajv-unions.ts'
import { isStandardSchema, standardViolationOf, type StandardSchema } from './standard-schema.ts'
import { fieldAt, stepTo, type Violation } from './violation.ts'

const OPTIONS: Options = {
  strict: true,
  strictTypes: false,
  strictTuples: false,
  strictRequired: false,
  logger: false,
  validateSchema: false,
}

const UNIQUE_ITEMS: FuncKeywordDefinition = {
  keyword: 'uniqueItems',
  type: 'array',
  schemaType: 'boolean',
  error: { message: 'must NOT have duplicate items' },
  validate: (isAsked: boolean, items: readonly unknown[]) =>
    !isAsked || items.length < 2 || areUnique(items),
}

/** True if no two elements are deeply equal. The order of an object's fields does not matter. */
function areUnique(items: readonly unknown[]): boolean {
  // Sort, since a set would be slow: V8 hashes long strings by their length only.
  const texts = items.map(sortedJson).sort()
  return texts.every((text, at) => text !== texts[at + 1])
}

/** Prints a parsed value, with fields in the order of their names. */
function sortedJson(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value !== 'object' || value === null) return String(value)
  const parts = new CommaList()
  if (Array.isArray(value)) {
    for (const element of value) parts.add(sortedJson(element))
    return `[${parts.text}]`
  }
  for (const name of Object.keys(value).sort()) {
    parts.add(`${JSON.stringify(name)}:${sortedJson(Reflect.get(value, name))}`)
  }
  return `{${parts.text}}`
}

let validators: typeof import('./validators.ts') | undefined

/** Loads the JSON Schema libraries. Await it before creating the first {@link Schema}. */
export async function loadValidators(): Promise<void> {
  validators ??= await import('./validators.ts')
}

type Draft = '07' | '2020-12'

type JsonSchema = Readonly<Record<string, unknown>>

/** Returns undefined if the value fits the schema. */
type Check = (value: unknown) => Violation | undefined

/** A JSON Schema or a Standard Schema, ready to check data. */
export class Schema {
  readonly #check: Check

  /**
   * @param name the label of this schema in error messages
   * @throws SKERRY_OPTION_INVALID if `schema` is not valid
   */
  constructor(name: string, schema: JsonSchema | StandardSchema) {
    this.#check = isStandardSchema(schema)
      ? (value) => standardViolationOf(value, schema)
      : compiled(name, schema)
  }

  /** Checks the JSON text `data`; undefined if it fits. */
  violationOf(data: string): Violation | undefined {
    return this.#check(JSON.parse(data))
  }

  /** Describes the first way in which the JSON text `data` violates the schema; undefined if it fits. */
  faultOf(data: string): string | undefined {
    return this.violationOf(data)?.fault
  }
}

/** Returns a schema as JSON. A Standard Schema is code, so only its library is named. */
export function describedSchema(schema: JsonSchema | StandardSchema): JsonSchema {
  return isStandardSchema(schema)
    ? { description: `checked by ${schema['~standard'].vendor}` }
    : schema
}

/** One checker of schemas for each draft, since a meta-schema takes far longer to compile than most schemas. */
const schemaCheckers = new Map<Draft, Ajv>()

function newAjv(draft: Draft, more?: Options): Ajv {
  if (validators === undefined) throw new TypeError('loadValidators() comes first')
  const options = { ...OPTIONS, ...more }
  const ajv = draft === '07' ? new validators.Ajv(options) : new validators.Ajv2020(options)
  validators.formats.default(ajv)
  // Ajv's own `uniqueItems` takes quadratic time.
  return ajv.removeKeyword('uniqueItems').addKeyword(UNIQUE_ITEMS)
}

/** Compiles a JSON Schema as draft 2020-12, unless its `$schema` names draft-07. */
function compiled(name: string, schema: JsonSchema): Check {
  const { $schema, $async } = schema
  const draft = typeof $schema === 'string' && $schema.includes('draft-07') ? '07' : '2020-12'
  const checker = schemaCheckers.get(draft) ?? newAjv(draft)
  schemaCheckers.set(draft, checker)
  try {
    // Ajv would answer with a promise, which would pass for a yes.
    if ($async) throw new Error('leave $async out')
    void checker.validateSchema(schema, true)
    // An instance for each schema, since two may have the same `$id`.
    const validate = newAjv(draft).compile(schema)
    let allErrorsOf: ReturnType<typeof allErrorsFinder> | undefined
    return (value) => {
      if (validate(value)) return undefined
      const union = validate.errors!.findLast(hasAlternatives)
      const first = union ? [union] : validate.errors!
      let all: readonly ErrorObject[] | undefined
      const findAll = () => {
        allErrorsOf ??= allErrorsFinder(schema, (options) => newAjv(draft, options))
        return (all ??= allErrorsOf(value) ?? first)
      }
      const named = (union ? findAll() : first)[0]!
      return {
        fault: faultText(named),
        field: issueOf(named, value).path,
        issues: () => issuesOf(findAll(), value),
      }
    }
  } catch (error) {
    throw skerryError('OPTION_INVALID', name, 'this schema', messageOf(error))
  }
}

function faultText({ instancePath, message, params, propertyName }: ErrorObject): string {
  // Ajv's path ends at the object if a field must not be there.
  const { additionalProperty, unevaluatedProperty } = params as Record<string, string | undefined>
  const unwanted = additionalProperty ?? unevaluatedProperty ?? propertyName
  if (unwanted === undefined) return `${fieldAt(instancePath)} ${message}`
  const field = fieldAt(instancePath + stepTo(unwanted))
  return propertyName === undefined ? `${field} is not allowed` : `the name of ${field} ${message}`
}
