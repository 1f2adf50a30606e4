import { CLIENT_ORIGIN } from '../author.ts'
import type { Timestamped } from './rule/writes.ts'

// A copy that is recovered from a device is an ordinary whole write. Its client id tells where it came from.

const MARK = 'c0b1ec0b1e0'

/** The number of hex digits by which a start of a node is named. */
export const START_ID_DIGITS = 6

/**
 * The ways in which a copy is written. A client id has the index.
 *
 * - `exact`: as it is.
 * - `redated`: dated at its recovery. Its `created` is then the timestamp of the copy.
 * - `refiltered`: as raw input of a write filter, or without its hidden fields, so the result may differ from the lost version.
 */
export const RECOVERED_FORMS = ['exact', 'redated', 'refiltered'] as const

export interface Recovered {
  readonly form: (typeof RECOVERED_FORMS)[number]
  /** The start of the node in which the device had the copy, and the one that recovered it. */
  readonly from: string
  readonly into: string
}

export function recoveringClient({ form, from, into }: Recovered, randomId: string): string {
  return `${MARK}${RECOVERED_FORMS.indexOf(form)}${from}${into}${randomId}`.slice(0, 32)
}

/** Returns undefined for any write but a recovered copy. */
export function recoveredIn({ author: { origin } }: Timestamped): Recovered | undefined {
  if (!origin.startsWith(CLIENT_ORIGIN + MARK)) return undefined
  const rest = origin.slice(CLIENT_ORIGIN.length + MARK.length)
  const idAt = (at: number) => rest.slice(at, at + START_ID_DIGITS)
  return {
    form: RECOVERED_FORMS[Number(rest[0])] ?? 'exact',
    from: idAt(1),
    into: idAt(1 + START_ID_DIGITS),
  }
}
