import type { UnseenDevices } from './devices.ts'
import { counted, formatTime } from './fleet/format.ts'

// What `skerry recover --devices` reports to the operator.

export const COPY_OUTCOMES = [
  'added',
  'changed',
  'deleted',
  'incomplete',
  'dropped',
  'conflict',
  'skipped',
  'no file',
] as const

export interface CopyChange {
  readonly outcome: (typeof COPY_OUTCOMES)[number]
  readonly path: string
  readonly user: string
  readonly why?: string | undefined
  /**
   * The start of each value as JSON text, or null without an entry. For a conflict, also an overwritten one, and on a
   * node with actions for a copy that only `--trust` takes.
   */
  readonly values?:
    | {
        readonly node: string | null
        readonly device: string | null
        /** The value that a write filter would make of the copy, if that differs. */
        readonly filtered?: string | null
        /** The copy with the additions that it may lack, which `--overwrite` writes. */
        readonly sum?: string | null
      }
    | undefined
}

/** The lost decisions of transactions and calls that no seal has brought back. */
export interface MissingDecisions {
  /** The number that witnesses have shown. There may be more. */
  readonly count: number
  /** The period in which they were made, in ms since the Unix epoch. Its start is absent if it is unknown. */
  readonly sinceMs?: number
  readonly untilMs: number
}

/** What an operator accepts by resuming without the missing decisions. */
export const COST_OF_MISSING =
  'Unless their entries are back, what they had booked is free again, and their numbers are given out a second time.'

export function describeMissing({ count, sinceMs, untilMs }: MissingDecisions): string {
  const period = `${sinceMs ? `after ${formatTime(sinceMs)} and ` : ''}up to ${formatTime(untilMs)}`
  return `At least ${counted(count, 'lost call or transaction has', 'lost calls or transactions have')} not returned whole (made ${period}).`
}

/** The answer to `POST /_skerry/recover` with `devices`. */
export interface DeviceRecoveryReport {
  readonly counts: Record<CopyChange['outcome'], number>
  readonly changes: CopyChange[]
  /** The devices that have listed the copies that they still have. */
  readonly asked: string[]
  /** The devices with copies that are not connected, or have not answered in full. */
  readonly absent: { readonly device: string; readonly user: string; readonly count: number }[]
  /** The copies that devices have erased. Only a dry run leaves these to be listed again. */
  readonly erased: { readonly user: string; readonly count: number }[]
  readonly unseen?: UnseenDevices | undefined
  /** Set if the node has actions, and the copies may have their work. Recovered entries bypass them. */
  readonly hasActions?: true
  /** Set while its actions and transactions wait for `skerry recover --resume`. */
  readonly awaitsResume?: true
  readonly missing?: MissingDecisions | undefined
  /** Set while lost decisions have yet to return, also in a dry run. */
  readonly lacksDecisions?: true
}
