import { describeUnknownOption } from './options.ts'

export const CREATE_ONLY = "to write only a missing entry, use ifNoneMatch: '*'"

/** The remedies for the options that writes have in other databases. */
export const FOREIGN_OPTIONS: ReadonlyMap<string, string> = new Map([
  ['merge', 'to keep the other fields, use patch'],
  ['ifNotExists', CREATE_ONLY],
  ['ttl', "to let entries expire, give their glob a filter with 'ttlMs'"],
])

/** Describes an option that a write does not have. */
export function describeWriteOption(name: string, known: readonly string[]): string {
  const remedy = FOREIGN_OPTIONS.get(name)
  return remedy === undefined
    ? describeUnknownOption(name, 'write', known)
    : `a write has no option '${name}'; ${remedy}`
}
