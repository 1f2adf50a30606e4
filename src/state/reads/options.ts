import { optionsMistake } from '../../core/mistakes/arguments.ts'
import { cursorMistake } from '../../core/mistakes/cursor.ts'
import { othersIn, unknownOptionMistake } from '../../core/mistakes/options.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import { NEWER_NODE } from '../../core/query/target.ts'

const MATCHING = ['where', 'search', 'from', 'to', 'readable']

const READ_OPTIONS = {
  list: [...MATCHING, 'orderBy', 'order', 'collate', 'limit', 'after'],
  count: [...MATCHING, 'groupBy', 'sum'],
}

/** The options that a node adds to a caller's query, or that it passes on from a client's request. */
const NODE_OPTIONS = ['within', 'anyOf', 'count', NEWER_NODE]

const ALL_OPTIONS = [...READ_OPTIONS.list, ...READ_OPTIONS.count, ...NODE_OPTIONS]

/** Does {@link checkReadOptions} for the reads of JSON text, which the node's routes use too. */
export function checkTextReadOptions(read: keyof typeof READ_OPTIONS, options: object): void {
  if (optionsMistake(options) ?? othersIn(options, ALL_OPTIONS).length > 0)
    checkReadOptions(read, options)
}

/**
 * Refuses the options of a program's read that would be ignored.
 * @throws SKERRY_CALL_MISTAKEN
 */
export function checkReadOptions(
  read: keyof typeof READ_OPTIONS,
  options: object | undefined,
): void {
  refuseMistake(unknownOptionMistake(read, options, READ_OPTIONS[read]) ?? cursorMistake(options))
}
