/** One way in which data violates a schema. */
export interface SchemaIssue {
  /** The names and array indexes that lead to the field; empty for the data as a whole. */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/** An issue as a [Standard Schema](https://standardschema.dev) reports it. */
export interface StandardIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** The limits of the issues of one refusal, which a device may have to store. */
export const MAX_ISSUES = 50
const MAX_CHARACTERS = 200

/** Returns the keys of an issue's path. A custom check may build that from the data, so it may be or contain `null`. */
export function keysOf(path: StandardIssue['path']): PropertyKey[] {
  return Array.from(path ?? [], (step) => (step && typeof step === 'object' ? step.key : step))
}

/** Converts issues to plain JSON within the limits. A path that is too long is left out, since a part names no field. */
export function plainIssues(issues: readonly StandardIssue[]): SchemaIssue[] {
  return issues
    .slice(0, MAX_ISSUES)
    .map(({ path, message }) => ({
      path: keysOf(path).map((key) => (typeof key === 'number' ? key : String(key))),
      message: String(message).slice(0, MAX_CHARACTERS),
    }))
    .filter(({ path }) => path.join().length <= MAX_CHARACTERS)
}
