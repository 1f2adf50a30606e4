import { skerryError } from '../core/errors.ts'
import { optionsMistake } from '../core/mistakes/arguments.ts'
import { type Doubt, report, warningOnce } from '../core/strictness.ts'
import { isObject } from '../core/value.ts'
import { warnOperator } from './log.ts'
import type { ResolvedOptions, ServerConfig } from './options/resolve.ts'

/** Returns a node's handler of doubtful calls. */
export function doubtOf({ strict, logger }: Pick<ResolvedOptions, 'strict' | 'logger'>): Doubt {
  if (!strict) return warningOnce((message) => warnOperator(logger, {}, message))
  return (message) => {
    throw skerryError('CALL_DOUBTFUL', message)
  }
}

/** Reports each promise or Map that passes as an empty object, so that a node would lack its tokens or filters. */
export function checkIgnoredOptions(options: ServerConfig, doubt: Doubt): void {
  report(optionsMistake(options, 'the options of a node'), doubt)
  for (const [name, value] of Object.entries(options))
    if (isObject(value)) report(optionsMistake(value, `the option '${name}'`), doubt)
  for (const [pattern, filter] of Object.entries(options.filters ?? {}))
    report(optionsMistake(filter, `the filter of '${pattern}'`), doubt)
}
