import { isRecord } from './value.ts'

// In a merge patch, null removes a field. Where a schema requires the field and allows null, the patch stores null.

type Field = readonly string[]

/** Checks data by a schema, and returns the path of each issue. */
export type FindIssues = (data: unknown) => readonly (readonly PropertyKey[])[]

/**
 * Lists the fields in which a merge patch stores null: those whose absence the schema blames, and whose null it does
 * not.
 * @param patched the JSON of the entry after the patch has removed them
 */
export function findStoredNulls(patch: unknown, patched: string, findIssues: FindIssues): Field[] {
  const nulls = listNulls(patch, [])
  if (nulls.length === 0) return []
  const blameWithout = measureBlame(findIssues(JSON.parse(patched)))
  const required = nulls.filter((field) => blameWithout(field) >= 0)
  if (required.length === 0) return []
  const data: unknown = JSON.parse(patched)
  for (const field of required) setNull(data, field)
  const blameWith = measureBlame(findIssues(data))
  return required.filter((field) => blameWith(field) < blameWithout(field))
}

function listNulls(patch: unknown, outer: Field): Field[] {
  if (!isRecord(patch)) return []
  return Object.entries(patch).flatMap(([name, value]) =>
    value === null ? [[...outer, name]] : listNulls(value, [...outer, name]),
  )
}

/**
 * Returns a function that gives the depth of the nearest issue at or around a field; -1 if there is none. A union may
 * blame only the object that lacks the field.
 */
function measureBlame(paths: ReturnType<FindIssues>): (field: Field) => number {
  return (field) =>
    paths.reduce(
      (depth, path) =>
        path.every((name, at) => String(name) === field[at]) ? Math.max(depth, path.length) : depth,
      -1,
    )
}

export function setNull(data: unknown, field: Field): void {
  const outer = field
    .slice(0, -1)
    .reduce((part, name) => (part as Record<string, unknown>)[name], data)
  // An assignment would take `__proto__` for the prototype.
  Object.defineProperty(outer, field.at(-1)!, { value: null, enumerable: true, writable: true })
}
