import { type SkerryError, skerryError } from '../../core/errors.ts'
import { isEqual } from '../../core/isolated.ts'
import { plainIssues, type SchemaIssue, type StandardIssue } from '../../core/issues.ts'
import { isObject } from '../../core/value.ts'

// A schema checks what is to be stored, which may hold hidden fields of the stored entry, and those of a write filter.
// A problem names its field, and may quote its value. So an error is completed once it is known what its caller may see.

type Field = readonly PropertyKey[]

/** How data violates a schema. */
export interface Violation {
  /** Describes the first problem. */
  readonly fault: string
  /** The field of that problem. */
  readonly field: Field
  /** True if the problems are fields that a Standard Schema drops. */
  readonly isOfDropped?: boolean
  /** Finds the problems, which may take a second pass. */
  issues(): readonly StandardIssue[]
}

/** What a caller who may not see the whole entry knows of a write. All are JSON texts. */
export interface PartialView {
  /** The data before the write filter. */
  readonly unfiltered: string
  /** The same, but made only of what the caller has sent or may read. Undefined if nothing is known. */
  readonly known?: string
  /** The data that the write replaces. */
  readonly stored?: string | undefined
  /** The same, as the caller may read it. */
  readonly visible?: string | undefined
  readonly isPatch?: boolean
}

/** The size of data up to which objects are compared for each issue. In larger data they count as different. */
const MAX_COMPARED = 256 * 1024

const violations = new WeakMap<object, { path: string; violation: Violation; checked: string }>()

/** @param checked the JSON text that violates the schema */
export function schemaError(path: string, checked: string, violation: Violation): SkerryError {
  const error = skerryError('SCHEMA_VIOLATED', path, violation.fault)
  violations.set(error, { path, violation, checked })
  return error
}

export function findViolation(error: SkerryError): Violation | undefined {
  return violations.get(error)?.violation
}

/**
 * Returns a schema's error with the message and the issues that its caller may see. Other errors stay as they are.
 * @param viewOf returns undefined if the caller may see the whole entry
 */
export function forCaller(error: unknown, viewOf: () => PartialView | undefined): unknown {
  const found = violations.get(error as object)
  if (found === undefined) return error
  const { path, violation, checked } = found
  const issues = plainIssues(violation.issues())
  const view = viewOf()
  const isWhole = view === undefined || view.known === checked
  const fault = isWhole ? violation.fault : shownFault(violation, checked, view)
  return Object.assign(skerryError('SCHEMA_VIOLATED', path, fault), {
    issues: isWhole ? issues : shownIssues(issues, checked, view),
  })
}

/** Of a hidden value, names only the outermost field, since the names within it are data too. */
function shownFault({ fault, field }: Violation, text: string, view: PartialView): string {
  const checked = parsed(text)
  const at = isMissingAt(checked, field) ? field.slice(0, -1) : field
  if (mayDescribe(at, valueAt(checked, at), view)) return fault
  return `${fieldAt(field.slice(0, 1).map(stepTo).join(''))} is not valid`
}

/** True if the caller has sent this value, or may read its field. */
function mayDescribe(field: Field, value: unknown, view: PartialView): boolean {
  const known = valueAt(parsed(view.known), field)
  const visible = valueAt(parsed(view.visible), field)
  // A message does not quote an object, so parts of it may be hidden.
  if (isObject(value) && !Array.isArray(value))
    return field.length === 0 || isObject(known) || isObject(visible)
  if (known !== undefined && isEqual(known, value)) return true
  return visible !== undefined && isEqual(visible, valueAt(parsed(view.stored), field))
}

function shownIssues(issues: SchemaIssue[], text: string, view: PartialView): SchemaIssue[] {
  if (view.known === undefined) return []
  const checked = parsed(text)
  const known = parsed(view.known)
  const unfiltered = parsed(view.unfiltered)
  const patched = view.isPatch ? parsed(view.stored) : undefined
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

function parsed(text: string | undefined): unknown {
  return text === undefined ? undefined : JSON.parse(text)
}

export function valueAt(data: unknown, path: Field): unknown {
  let value = data
  for (const step of path)
    value = isObject(value) && Object.hasOwn(value, step) ? Reflect.get(value, step) : undefined
  return value
}

/** True if the data has the object for this field, but not the field. */
function isMissingAt(data: unknown, path: Field): boolean {
  return isObject(valueAt(data, path.slice(0, -1))) && valueAt(data, path) === undefined
}

/** Formats a field's name as one step of a JSON Pointer. */
export function stepTo(name: PropertyKey): string {
  return `/${String(name).replaceAll('~', '~0').replaceAll('/', '~1')}`
}

/** Names the field at a JSON Pointer, for an error message. */
export function fieldAt(pointer: string): string {
  return pointer === '' ? 'the data' : `'${pointer}'`
}
