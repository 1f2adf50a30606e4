import {
  COST_OF_MISSING,
  describeMissing,
  type MissingDecisions,
} from '../../core/device-recovery.ts'
import type { UnseenDevices } from '../../core/devices.ts'
import { withReason } from '../../core/error-reasons.ts'
import { skerryError } from '../../core/errors.ts'
import type { Finding } from '../../core/fleet/findings.ts'
import { counted, listed } from '../../core/fleet/format.ts'
import { unseenWords } from '../../core/fleet/unseen-devices.ts'
import type { StateParts } from '../../state/parts.ts'
import type { ActionPause, PauseCause } from '../../state/losses/action-pause.ts'

const RECOVER_FIRST =
  'Calls wait, so that nothing is booked or numbered twice. First let the lost entries return from devices or peers; have your users open the app.'

/** The findings of a restored node that will reopen by itself. */
const REOPENING = {
  bucket: {
    says: 'has been restored, and runs its actions and transactions once its backup shows that the original node is gone.',
    advice: 'Wait half a minute. No command is needed, unless the backup fails.',
  },
  device: {
    says: 'has been restored, and runs its actions and transactions once a device has connected, or in 30 s.',
    advice: 'Wait. No command is needed.',
  },
}

/** The lost entries that devices may still return. */
export interface AwaitedCopies {
  readonly copies: number
  /** True if a connected device has yet to report whether it has copies. */
  readonly isComparing: boolean
  readonly unseen: UnseenDevices | undefined
}

/** The sources from which lost entries may still return. */
interface Outstanding extends AwaitedCopies {
  readonly peers: readonly string[]
}

/** The cause of a pause that the operator must know of. An app without actions and transactions notices none. */
export function pauseToReport({ pause, rules }: StateParts): PauseCause | undefined {
  const hasFunctions = rules.actions.all.length + rules.tasks.patterns.length > 0
  const isNoticed = hasFunctions || pause?.hasRefused || pause?.lostRuns.length
  return isNoticed ? pause?.cause : undefined
}

export function diagnosePause(node: string, parts: StateParts): Finding[] {
  const cause = pauseToReport(parts)
  if (cause) return [pauseFinding(node, cause, parts.pause!)]
  const missing = parts.pause?.lateRuns.length ? parts.pause.losses.findMissing() : undefined
  return missing ? [lateFinding(node, missing)] : []
}

/**
 * Ends the pause of actions and transactions after a loss, and its report. Resolves to false if there was no pause.
 * @param findOutstanding undefined to resume without waiting for lost entries
 * @throws SKERRY_RECOVERY_UNAVAILABLE while lost calls or entries may return, or if the option causes the pause
 */
export async function resumeActions(
  node: string,
  { pause }: StateParts,
  findOutstanding: (() => Promise<Outstanding>) | undefined,
): Promise<boolean> {
  await pause?.losses.save()
  pause?.refresh()
  if (pause?.cause === undefined) {
    if (pause?.lateRuns.length) await pause.acceptLateRuns()
    return false
  }
  if (pause.cause === 'option') {
    const why = 'is paused by the option pauseActions; restart it without that option'
    throw skerryError('RECOVERY_UNAVAILABLE', node, why)
  }
  const outstanding = await findOutstanding?.()
  // A witness may have come meanwhile.
  pause.refresh()
  if (outstanding) assertRecovered(node, outstanding, pause.losses.findMissing())
  await pause.resume()
  return true
}

function pauseFinding(node: string, cause: PauseCause, { lostRuns }: ActionPause): Finding {
  const finding = { kind: 'actions', urgency: 'now', node } as const
  if (cause === 'bucket' || cause === 'device') return { ...finding, ...REOPENING[cause] }
  if (cause === 'option')
    return {
      ...finding,
      says: 'has paused its actions and transactions, by the option pauseActions.',
      advice: `${RECOVER_FIRST} Then restart the node without that option.`,
    }
  const meanwhile = Math.max(0, ...lostRuns.map(({ madeMeanwhile }) => madeMeanwhile))
  const lostMs = Math.max(0, ...lostRuns.map(({ atMs }) => atMs))
  const says = [
    cause === 'restore'
      ? 'has paused its actions and transactions since its restore.'
      : 'has paused its actions and transactions, since it has lost some that had run.',
    meanwhile > 0 &&
      `It ran ${counted(meanwhile, 'call or transaction', 'calls or transactions')} before it knew of the loss, all after ${new Date(lostMs).toISOString()}, so check your rules by hand.`,
  ]
  return {
    ...finding,
    says: says.filter(Boolean).join(' '),
    advice: `${RECOVER_FIRST} Then resume.`,
    command: 'skerry recover --resume',
  }
}

function lateFinding(node: string, missing: MissingDecisions): Finding {
  return {
    kind: 'actions',
    urgency: 'now',
    node,
    says: `has learnt of a further loss since it was resumed. ${describeMissing(missing)}`,
    advice:
      'Recover from the devices, and check that nothing was booked or numbered twice. Then accept the rest of the loss.',
    command: 'skerry recover --resume',
  }
}

function assertRecovered(
  node: string,
  { copies, isComparing, unseen, peers }: Outstanding,
  missing: MissingDecisions | undefined,
): void {
  const causes = [
    copies > 0 && `Devices have set ${counted(copies, 'copy', 'copies')} aside.`,
    isComparing && 'A device is still comparing its entries.',
    unseen && unseenWords(unseen),
    peers.length > 0 && `It may lack entries of ${listed(peers)}.`,
    missing && `${describeMissing(missing)} ${COST_OF_MISSING}`,
  ].filter(Boolean)
  if (causes.length === 0) return
  const why = [
    'may still get lost entries back, so its actions stay paused.',
    ...causes,
    'Recover them as skerry status says. If you can’t wait, or they can’t return, resume without them by --force, and check your rules by hand',
  ]
  throw withReason('work-missing', skerryError('RECOVERY_UNAVAILABLE', node, why.join(' ')))
}
