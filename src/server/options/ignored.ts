import { optionsMistake } from '../../core/mistakes/arguments.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import type { ServerConfig } from './resolve.ts'

/** Refuses each promise or Map that passes as an empty object, so that a node would lack its tokens or filters. */
export function refuseIgnoredOptions(options: ServerConfig): void {
  refuseMistake(optionsMistake(options, 'the options of a node'))
  for (const [name, value] of Object.entries(options))
    if (value instanceof Promise || value instanceof Map)
      refuseMistake(optionsMistake(value, `the option '${name}'`))
  for (const [pattern, filter] of Object.entries(options.filters ?? {}))
    refuseMistake(optionsMistake(filter, `the filter of '${pattern}'`))
}
