import { keyTimeMs } from '../log/key.ts'

/**
 * Identifies a run: the life of a consumer from one reset to the next, with a progress of its own. It holds the number
 * of resets, and the start with inverted digits. So the highest id counts: the later reset, and of two simultaneous
 * ones that with the earlier start.
 */
export type RunId = string

export const FIRST_RUN: RunId = '000000'

const LOWEST_KEY = '00000000T000000000000000000'
const STORED_NAME = /^(.+) \[skerry (?:notes|run (\d{6}\.[\dT]{27}))\]$/s

const inverted = (key: string): string => key.replace(/\d/g, (digit) => `${9 - Number(digit)}`)

/** Fills up the beginning of an event key. Returns undefined if it has less than a day, or is no valid time. */
export function wholeKey(beginning: string): string | undefined {
  const key = beginning + LOWEST_KEY.slice(beginning.length)
  return keyTimeMs(key) === undefined ? undefined : key
}

/** @param from a whole event key, or empty for the oldest event */
export function runAfter(run: RunId, from: string): RunId {
  const number = `${runNumber(run) + 1}`.padStart(FIRST_RUN.length, '0')
  return `${number}.${inverted(from || LOWEST_KEY)}`
}

export function runNumber(run: RunId): number {
  return Number(run.slice(0, FIRST_RUN.length))
}

/** Returns the `from` of the reset that began a run. */
export function runStart(run: RunId): string | undefined {
  if (run === FIRST_RUN) return undefined
  const from = inverted(run.slice(FIRST_RUN.length + 1))
  return from === LOWEST_KEY ? '' : from
}

/** Returns the name under which the progress of a run is stored. */
export function runName(name: string, run: RunId): string {
  return run === FIRST_RUN ? name : `${name} [skerry run ${run}]`
}

export function notesName(name: string): string {
  return `${name} [skerry notes]`
}

/** Reverses {@link runName} and {@link notesName}. Notes have no `run`. */
export function parseName(stored: string): { name: string; run: RunId | undefined } {
  const match = STORED_NAME.exec(stored)
  return match ? { name: match[1]!, run: match[2] } : { name: stored, run: FIRST_RUN }
}

/** Leaves out the notes and the earlier runs among one member's consumers, and gives the others their own names. */
export function latestRuns<T extends { readonly name: string }>(stored: readonly T[]): T[] {
  const latest = new Map<string, { run: RunId; consumer: T }>()
  for (const consumer of stored) {
    const { name, run } = parseName(consumer.name)
    if (run !== undefined && run > (latest.get(name)?.run ?? ''))
      latest.set(name, { run, consumer })
  }
  return Array.from(latest, ([name, { consumer }]) => ({ ...consumer, name }))
}
