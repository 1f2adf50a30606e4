import type { Ajv, ErrorObject, Options } from 'ajv'
import { namesIn } from '../../core/copy.ts'
import { MAX_ISSUES, type SchemaIssue } from '../../core/issues.ts'
import { isObject } from '../../core/value.ts'
import { type CountErrors, dropOtherBranches } from './ajv-unions.ts'
import { stepTo } from './violation.ts'

// With `allErrors`, Ajv goes on after a failed check. It then visits each element of an array that is too long, tries
// a pattern on a text that is too long, and takes exponential time on a recursive `anyOf`. This file bounds that work.

/** The most reads of fields and elements in one search for all errors. */
const MAX_READS = 2500

/** A text counts as the square of its length in these units, since a format or pattern may take quadratic time. */
const TEXT_UNIT = 200

/** A read counts once more for this many branches of unions in the schema, since each branch may make an error. */
const BRANCH_UNIT = 25

/** The key under which Ajv finds the schema and its parts. */
const ROOT = 'skerry-root'

interface Budget {
  left: number
  readonly costOfRead: number
}

class BudgetSpent extends Error {}

/** Returns a function that lists all errors of a value, or undefined if that takes too much work. */
export function allErrorsFinder(
  schema: object,
  newAjv: (options: Options) => Ajv,
): (value: unknown) => readonly ErrorObject[] | undefined {
  // Schemas rely on `maxLength` to keep long texts from a slow pattern.
  let tooLong: string | undefined
  const regExp = (pattern: string, flags: string) => {
    const compiled = new RegExp(pattern, flags)
    return {
      test: (text: string) => text === tooLong || compiled.test(text),
      // Ajv tells patterns apart by this text.
      toString: () => String(compiled),
    }
  }
  const ajv = newAjv({
    allErrors: true,
    verbose: true,
    code: { regExp: Object.assign(regExp, { code: '' }) },
  })
    .removeKeyword('maxLength')
    .addKeyword({
      keyword: 'maxLength',
      type: 'string',
      before: 'pattern',
      error: { message: ({ schema }) => `must NOT have more than ${schema} characters` },
      validate(max: number, text: string) {
        const fits = [...text].length <= max
        if (!fits) tooLong = text
        return fits
      },
    })
    .addSchema(schema, ROOT)
  const validate = ajv.getSchema(ROOT)!
  const pointers = new Map(listObjects(schema, `${ROOT}#`))
  const costOfRead = 1 + Math.floor(branchesIn(schema) / BRANCH_UNIT)
  return (value) => {
    const budget = { left: MAX_READS, costOfRead }
    const count: CountErrors = (parent, part, data) => {
      const check = ajv.getSchema(`${pointers.get(parent)}/${part}`)!
      // An object is metered already.
      return check(isObject(data) ? data : metered(data, budget)) ? 0 : check.errors!.length
    }
    try {
      if (validate(metered(value, budget))) return undefined
      // Telling the branches of unions apart reads their values again.
      budget.left += 2 * MAX_READS
      return dropOtherBranches(validate.errors!, count)
    } catch (error) {
      if (error instanceof BudgetSpent) return undefined
      throw error
    } finally {
      tooLong = undefined
    }
  }
}

/** Lists each object of a schema with its address. */
function* listObjects(part: unknown, pointer: string): Iterable<[object, string]> {
  if (!isObject(part)) return
  yield [part, pointer]
  for (const [name, inner] of Object.entries(part))
    yield* listObjects(inner, `${pointer}/${encodeURIComponent(stepTo(name).slice(1))}`)
}

function branchesIn(schema: unknown): number {
  if (!isObject(schema)) return 0
  const unions = [schema['anyOf'], schema['oneOf']].filter(Array.isArray)
  return Object.values(schema).reduce<number>(
    (sum, part) => sum + branchesIn(part),
    unions.flat().length,
  )
}

/** Wraps a value, so that reading it throws once the budget is spent. */
function metered(value: unknown, budget: Budget): unknown {
  budget.left -= budget.costOfRead
  if (typeof value === 'string') budget.left -= (value.length / TEXT_UNIT) ** 2
  if (budget.left < 0) throw new BudgetSpent()
  if (!isObject(value)) return value
  return new Proxy(value, {
    get: (target, name) => metered(Reflect.get(target, name), budget),
    ownKeys: (target) => Reflect.ownKeys(target).map((name) => metered(name, budget) as string),
  })
}

/** Converts Ajv's errors of a value. Those of `if` and `propertyNames` only repeat the ones before them. */
export function issuesOf(errors: readonly ErrorObject[], value: unknown): SchemaIssue[] {
  return errors
    .filter(({ keyword }) => keyword !== 'if' && keyword !== 'propertyNames')
    .slice(0, MAX_ISSUES)
    .map((error) => issueOf(error, value))
}

/** Ajv's path ends at the object if a field is missing, or must not be there. A form needs the field. */
export function issueOf(error: ErrorObject, value: unknown): SchemaIssue {
  const path = pathAt(error.instancePath, value)
  const { message = 'is not valid', params, propertyName } = error
  const named = params as Record<string, string | undefined>
  const { missingProperty, additionalProperty, unevaluatedProperty } = named
  const unwanted = additionalProperty ?? unevaluatedProperty
  if (missingProperty !== undefined)
    return { path: [...path, missingProperty], message: 'is required' }
  if (unwanted !== undefined) return { path: [...path, unwanted], message: 'is not allowed' }
  if (propertyName !== undefined)
    return { path: [...path, propertyName], message: `its name ${message}` }
  return { path, message }
}

/** Parses a JSON Pointer. Only the value tells an index from a name of digits. */
function pathAt(pointer: string, value: unknown): (string | number)[] {
  const path: (string | number)[] = []
  let outer = value
  for (const name of namesIn(pointer)) {
    path.push(Array.isArray(outer) ? Number(name) : name)
    outer = isObject(outer) ? outer[name] : undefined
  }
  return path
}
