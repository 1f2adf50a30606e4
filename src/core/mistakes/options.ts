import { excerpt } from '../errors/excerpt.ts'
import type { Doubt } from '../strictness.ts'
import { optionsMistake } from './arguments.ts'

export const FOLLOW_OPTIONS = ['after', 'saveCursor', 'once', 'signal']

/** Lists the names of the options that have a value, and are not among the `known` ones. */
export function othersIn(options: object, known: readonly string[]): string[] {
  const others: string[] = []
  for (const name of Object.keys(options))
    if (!known.includes(name) && Reflect.get(options, name) !== undefined) others.push(name)
  return others
}

export function ignoredOption(name: string, call: string, known: readonly string[]): string {
  return `'${excerpt(name)}' is ignored; a ${call} takes ${known.join(', ')}`
}

/** Passes each option that a call ignores to `doubt`, and returns the messages. */
export function checkOptions(
  call: string,
  options: object | undefined,
  known: readonly string[],
  doubt: Doubt,
): string[] {
  const messages = othersIn(options ?? {}, known).map((name) => ignoredOption(name, call, known))
  const mistake = optionsMistake(options)
  if (mistake) messages.push(mistake.message)
  for (const message of messages) doubt(message)
  return messages
}
