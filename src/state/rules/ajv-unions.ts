import type { ErrorObject } from 'ajv'

// Before the error of a union, Ajv lists those of all its branches, and before that of `contains` those of all
// elements. Most of them blame values that are right.

/** Counts the errors of a value against a part of the schema, such as `oneOf/1` below the object `parent`. */
export type CountErrors = (parent: object, part: string, value: unknown) => number

export function hasAlternatives({ keyword }: ErrorObject): boolean {
  return keyword === 'oneOf' || keyword === 'anyOf' || keyword === 'contains'
}

/**
 * Keeps of each union only the errors of the branch that the value is meant for.
 * @param errors found with Ajv's options `allErrors` and `verbose`
 */
export function dropOtherBranches(
  errors: readonly ErrorObject[],
  count: CountErrors,
): ErrorObject[] {
  const rest = [...errors]
  const kept: ErrorObject[][] = []
  for (let error = rest.pop(); error; error = rest.pop()) {
    if (!hasAlternatives(error)) {
      kept.push([error])
      continue
    }
    const branches = countByBranch(error, count)
      .reverse()
      .map((length) => rest.splice(rest.length - length))
      .reverse()
    const fitsNone = error.keyword !== 'contains' && branches.every(({ length }) => length > 0)
    const own = fitsNone ? branches.map((each) => dropOtherBranches(each, count)) : []
    kept.push(chooseErrors(error, own))
  }
  return kept.reverse().flat()
}

/** Counts the errors of each branch or element that Ajv has tried. It stops once too many fit. */
function countByBranch(error: ErrorObject, count: CountErrors): number[] {
  const { keyword, parentSchema, schema, data, params } = error
  const isOfElements = keyword === 'contains'
  const tried = (isOfElements ? data : schema) as readonly unknown[]
  let mayFit = isOfElements ? ((params['maxContains'] as number | undefined) ?? Infinity) : 1
  const counts: number[] = []
  for (let at = 0; at < tried.length && mayFit >= 0; at++) {
    const found = isOfElements
      ? count(parentSchema!, keyword, tried[at])
      : count(parentSchema!, `${keyword}/${at}`, data)
    if (found === 0) mayFit--
    counts.push(found)
  }
  return counts
}

/** Without one clear branch, blames only the fields that all likely branches blame, or else the value as a whole. */
function chooseErrors(union: ErrorObject, branches: readonly ErrorObject[][]): ErrorObject[] {
  const ofType = branches.filter((errors) => !errors.some((error) => isOtherType(error, union)))
  const ofTag = ofType.filter((errors) => !errors.some((error) => isOtherTag(error, union)))
  const [first = [], ...others] = ofTag.length > 0 ? ofTag : ofType
  const common = first.flatMap((error) => {
    const alike = others.map((errors) => errors.find((other) => isSameField(other, error)))
    if (alike.includes(undefined)) return []
    const isSame = alike.every((other) => other!.message === error.message)
    if (isSame && (others.length === 0 || error.keyword !== 'const')) return error
    return { ...error, message: 'is not valid' }
  })
  return common.length > 0 ? common : [union]
}

function isOtherType({ keyword, instancePath }: ErrorObject, union: ErrorObject): boolean {
  return (keyword === 'type' || keyword === 'false schema') && instancePath === union.instancePath
}

/** True if the value, or one of its own fields, differs from the only one that the branch allows. */
function isOtherTag({ keyword, instancePath, schema }: ErrorObject, union: ErrorObject): boolean {
  const isFixed = keyword === 'const' || (keyword === 'enum' && (schema as unknown[]).length === 1)
  return isFixed && instancePath.lastIndexOf('/') <= union.instancePath.length
}

function isSameField(a: ErrorObject, b: ErrorObject): boolean {
  const names = ['missingProperty', 'additionalProperty', 'unevaluatedProperty']
  return (
    a.instancePath === b.instancePath && names.every((name) => a.params[name] === b.params[name])
  )
}
