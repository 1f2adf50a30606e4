import { EVERYTHING } from '../../core/path.ts'
import { type Principal, type Verb, VERBS } from './access.ts'

/** The paths and globs granted to a principal, by verb. */
export function grantedTo(principal: Principal): Readonly<Record<Verb, readonly string[]>> {
  const pathsFor = (verb: Verb): readonly string[] =>
    principal.paths?.(verb) ?? (principal.may(verb, EVERYTHING) ? [EVERYTHING] : [])
  return Object.fromEntries(VERBS.map((verb) => [verb, pathsFor(verb)])) as Record<
    Verb,
    readonly string[]
  >
}
