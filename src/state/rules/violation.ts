import { type SkerryError, skerryError } from '../../core/errors.ts'
import { isEqual } from '../../core/isolated.ts'
import { plainIssues, type SchemaIssue, type StandardIssue } from '../../core/issues.ts'
import { isObject } from '../../core/value.ts'

// A schema checks what is to be stored, which may hold hidden fields of the stored entry, and those of a write filter.
// An issue names its field, and may quote its value. So an error has no issues until it is told what its caller knows.

/** How data violates a schema. */
export interface Violation {
  /** Describes the first problem. */
  readonly fault: string
  /** Finds the problems, which may take a second pass. */
  issues(): readonly StandardIssue[]
}

/** What a caller who may not see the whole entry knows of a write. All are JSON texts. */
export interface PartialView {
  /** The data before the write filter. */
  readonly unfiltered: string
  /** The same, but made only of what the caller has sent or may read. Undefined if nothing is known. */
  readonly known: string | undefined
  /** The stored data that a patch has changed. */
  readonly patched?: string | undefined
}

/** The size of data up to which objects are compared for each issue. In larger data they count as different. */
const MAX_COMPARED = 256 * 1024

const violations = new WeakMap<object, { violation: Violation; checked: string }>()

/** @param checked the JSON text that violates the schema */
export function schemaError(path: string, checked: string, violation: Violation): SkerryError {
  const error = skerryError('SCHEMA_VIOLATED', path, violation.fault)
  violations.set(error, { violation, checked })
  return error
}

/**
 * Gives a schema's error the issues that its caller may see. Other errors stay as they are.
 * @param viewOf returns undefined if the caller may see the whole entry
 */
export function withIssues<E>(error: E, viewOf: () => PartialView | undefined): E {
  const found = violations.get(error as object)
  if (found === undefined) return error
  violations.delete(error as object)
  const all = plainIssues(found.violation.issues())
  const view = viewOf()
  return Object.assign(error as E & object, {
    issues: view ? shown(all, found.checked, view) : all,
  })
}

function shown(issues: SchemaIssue[], text: string, view: PartialView): SchemaIssue[] {
  if (view.known === undefined) return []
  if (view.known === text) return issues
  const checked: unknown = JSON.parse(text)
  const known: unknown = JSON.parse(view.known)
  const unfiltered: unknown = JSON.parse(view.unfiltered)
  const patched: unknown = view.patched && JSON.parse(view.patched)
  const isSame = view.known.length > MAX_COMPARED ? Object.is : isEqual
  return issues.flatMap((issue) => {
    const { path } = issue
    const value = valueAt(known, path)
    if (value === undefined) {
      // Whether a stored entry has a hidden field is hidden too.
      const isMissing = isMissingAt(known, path) && isMissingAt(checked, path)
      return isMissing && !isMissingAt(patched, path) ? issue : []
    }
    if (isSame(value, valueAt(checked, path))) return issue
    // The write filter has changed this field, and the message may quote the result.
    return isSame(value, valueAt(unfiltered, path)) ? { path, message: 'is not valid' } : []
  })
}

function valueAt(data: unknown, path: SchemaIssue['path']): unknown {
  let value = data
  for (const step of path)
    value = isObject(value) && Object.hasOwn(value, step) ? value[step] : undefined
  return value
}

/** True if the data has the object for this field, but not the field. */
function isMissingAt(data: unknown, path: SchemaIssue['path']): boolean {
  return isObject(valueAt(data, path.slice(0, -1))) && valueAt(data, path) === undefined
}
