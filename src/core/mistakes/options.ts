import { excerpt } from '../errors/excerpt.ts'
import { optionsMistake } from './arguments.ts'

export const FOLLOW_OPTIONS = ['after', 'saveCursor', 'once', 'signal']

/** Lists the names of the options that have a value, and are not among the `known` ones. */
export function othersIn(options: object, known: readonly string[]): string[] {
  const others: string[] = []
  for (const name of Object.keys(options))
    if (!known.includes(name) && Reflect.get(options, name) !== undefined) others.push(name)
  return others
}

export function describeUnknownOption(
  name: string,
  call: string,
  known: readonly string[],
): string {
  return `'${excerpt(name)}' is unknown; a ${call} takes ${known.join(', ')}`
}

/** Finds options that a call would ignore. */
export function unknownOptionMistake(
  call: string,
  options: object | undefined,
  known: readonly string[],
): string | undefined {
  const [other] = othersIn(options ?? {}, known)
  return (
    optionsMistake(options) ??
    (other === undefined ? undefined : describeUnknownOption(other, call, known))
  )
}
