import type { Ajv, ErrorObject, FuncKeywordDefinition, Options } from 'ajv'
import { messageOf, skerryError } from '../../core/errors.ts'
import { isEqual } from '../../core/isolated.ts'
import { keysOf } from '../../core/issues.ts'
import type { FindIssues } from '../../core/nulls.ts'
import { isRecord } from '../../core/value.ts'
import { allErrorsFinder, issueOf, issuesOf } from './ajv-issues.ts'
import { hasAlternatives } from './ajv-unions.ts'
import { type Converted, type Field, MISSING, type OutputOptions, OutputPrinter } from './output.ts'
import { printSorted } from './print-sorted.ts'
import {
  awaitStandard,
  blameSchema,
  checkByStandard,
  isStandardSchema,
  type StandardSchema,
  type Verdict,
} from './standard-schema.ts'
import { fieldAt, schemaError, stepTo, valueAt, type Violation } from './violation.ts'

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
  const texts = items.map(printSorted).sort()
  return texts.every((text, at) => text !== texts[at + 1])
}

let validators: typeof import('./validators.ts') | undefined

/** Loads the JSON Schema libraries. Await it before creating the first {@link Schema}. */
export async function loadValidators(): Promise<void> {
  validators ??= await import('./validators.ts')
}

type Draft = '07' | '2020-12'

type JsonSchema = Readonly<Record<string, unknown>>

type Check = (value: unknown) => Verdict

/** A JSON Schema or a Standard Schema, ready to check data. */
export class Schema {
  readonly #check: Check
  /** The schema, if it is a Standard Schema. Only those convert values. */
  readonly #standard: StandardSchema | undefined

  /**
   * @param name the label of this schema in error messages
   * @throws SKERRY_OPTION_INVALID if `schema` is not valid
   */
  constructor(name: string, schema: JsonSchema | StandardSchema) {
    this.#standard = isStandardSchema(schema) ? schema : undefined
    this.#check = isStandardSchema(schema)
      ? (value) => checkByStandard(value, schema)
      : compiled(name, schema)
  }

  /**
   * Checks JSON text, and returns the value that the schema makes of it.
   * @throws SKERRY_SCHEMA_VIOLATED
   */
  check(path: string, text: string): unknown {
    const { violation, output } = this.#check(JSON.parse(text))
    if (violation) throw schemaError(path, text, violation)
    return output
  }

  /** Lists the fields in which a value violates the schema. */
  readonly findIssues: FindIssues = (value) =>
    this.#check(value)
      .violation?.issues()
      .map(({ path }) => keysOf(path)) ?? []

  /**
   * Checks the arguments of an action, and returns the value that its function gets. That is done before the commit, so
   * the schema may be asynchronous.
   * @throws SKERRY_SCHEMA_VIOLATED, also for a field that the schema drops
   */
  async parse(path: string, text: string, options: OutputOptions): Promise<unknown> {
    if (!this.#standard) return this.check(path, text)
    const { violation, output } = await awaitStandard(JSON.parse(text), this.#standard)
    if (violation) throw schemaError(path, text, violation)
    this.#print(path, text, output, options)
    return output
  }

  /**
   * Checks the data of a write, and returns the JSON text to store.
   * @throws SKERRY_SCHEMA_VIOLATED, also for a field that the write changes and the schema drops
   */
  convert(path: string, text: string, options: ConversionOptions): string {
    const output = this.check(path, text)
    const printed = this.#standard ? this.#print(path, text, output, options) : text
    if (printed === text) return text
    // Such an entry would refuse each later patch.
    if (printed === undefined || this.#check(JSON.parse(printed)).violation) {
      const fault =
        'the schema refuses its own output as JSON; transform the data in the write filter instead'
      throw schemaError(path, text, blameSchema(fault).violation!)
    }
    return printed
  }

  #print(path: string, text: string, output: unknown, options: ConversionOptions) {
    const input: unknown = JSON.parse(text)
    if (isEqual(input, output)) return text
    const printer = new OutputPrinter(options)
    const written = { input: normalize(input), output: normalize(output), raw: output }
    const printed = printer.print(text, written, this.#convertStored(options.stored))
    if (written.output === undefined) return undefined
    const sent = omitFiltered(printer.dropped, input, options.unfiltered)
    if (sent.length > 0) throw schemaError(path, text, blameFields(sent))
    return printed
  }

  #convertStored(text: string | undefined): Converted {
    if (text === undefined) return MISSING
    const { output } = this.#check(JSON.parse(text))
    return { input: normalize(JSON.parse(text)), output: normalize(output) }
  }
}

export interface ConversionOptions extends OutputOptions {
  /** The JSON text that the write replaces. */
  readonly stored?: string | undefined
  /** The JSON text of the write before the write filter. */
  readonly unfiltered?: string
}

/** Returns a value as it is after a round trip through JSON. A BigInt becomes a text. */
function normalize(value: unknown): unknown {
  const replace = (_name: string, part: unknown) => (typeof part === 'bigint' ? String(part) : part)
  const text = JSON.stringify(value, replace) as string | undefined
  return text === undefined ? undefined : JSON.parse(text)
}

/** Leaves out the fields that the write filter has set, such as an author. Those within data that it has moved stay. */
function omitFiltered(fields: Field[], input: unknown, unfiltered: string | undefined): Field[] {
  if (unfiltered === undefined || fields.length === 0) return fields
  const sent: unknown = JSON.parse(unfiltered)
  return fields.filter(
    (field) =>
      field.some((name) => typeof name === 'number') ||
      !isRecord(valueAt(sent, field.slice(0, -1))) ||
      isEqual(valueAt(sent, field), valueAt(input, field)),
  )
}

function blameFields(fields: readonly Field[]): Violation {
  const field = fields[0]!
  return {
    fault: `${fieldAt(field.map(stepTo).join(''))} is not allowed`,
    field,
    isOfDropped: true,
    issues: () => fields.map((path) => ({ path, message: 'is not allowed' })),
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
  const checker = schemaCheckers.getOrInsertComputed(draft, () => newAjv(draft))
  try {
    // Ajv would answer with a promise, which would pass for a yes.
    if ($async) throw new Error('leave $async out')
    void checker.validateSchema(schema, true)
    // An instance for each schema, since two may have the same `$id`.
    const validate = newAjv(draft).compile(schema)
    let allErrorsOf: ReturnType<typeof allErrorsFinder> | undefined
    return (value) => {
      if (validate(value)) return { output: value }
      const union = validate.errors!.findLast(hasAlternatives)
      const first = union ? [union] : validate.errors!
      let all: readonly ErrorObject[] | undefined
      const findAll = () => {
        allErrorsOf ??= allErrorsFinder(schema, (options) => newAjv(draft, options))
        return (all ??= allErrorsOf(value) ?? first)
      }
      const named = (union ? findAll() : first)[0]!
      const violation = {
        fault: faultText(named),
        field: issueOf(named, value).path,
        issues: () => issuesOf(findAll(), value),
      }
      return { violation }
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
