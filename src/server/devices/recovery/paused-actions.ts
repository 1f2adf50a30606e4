import type { UnseenDevices } from '../../../core/devices.ts'
import { skerryError } from '../../../core/errors.ts'
import type { Finding } from '../../../core/fleet/findings.ts'
import { counted, listed } from '../../../core/fleet/format.ts'
import { unseenWords } from '../../../core/fleet/unseen-devices.ts'
import type { StateParts } from '../../../state/state.ts'
import type { PauseCause } from '../../../state/action-pause.ts'

const FIRST =
  'Calls wait, so that nothing is booked or numbered twice. First let the lost entries return from devices or peers; have your users open the app.'

/** The cause of a pause that the operator must know of. An app without actions and transactions notices none. */
export function noticedPause({ pause, rules }: StateParts): PauseCause | undefined {
  return rules.actions.all.length > 0 || pause?.hasRefused ? pause?.cause : undefined
}

export function pauseFinding(node: string, cause: PauseCause): Finding {
  const finding = { kind: 'actions', urgency: 'now', node } as const
  if (cause === 'option')
    return {
      ...finding,
      says: 'has paused its actions and transactions, by the option pauseActions.',
      advice: `${FIRST} Then restart the node without that option.`,
    }
  return {
    ...finding,
    says: 'has paused its actions and transactions since its restore.',
    advice: `${FIRST} Then resume.`,
    command: 'skerry recover --resume',
  }
}

/** The sources from which lost entries may still return. */
interface Outstanding {
  readonly copies: number
  /** True if a connected device has yet to report whether it has copies. */
  readonly isComparing: boolean
  readonly unseen: UnseenDevices | undefined
  readonly peers: readonly string[]
}

/** @throws SKERRY_RECOVERY_UNAVAILABLE while devices or peers may still return lost entries */
export function assertRecovered(
  node: string,
  { copies, isComparing, unseen, peers }: Outstanding,
): void {
  const causes = [
    copies > 0 && `Devices have set ${counted(copies, 'copy', 'copies')} aside.`,
    isComparing && 'A device is still comparing its entries.',
    unseen && unseenWords(unseen),
    peers.length > 0 && `It may lack entries of ${listed(peers)}.`,
  ].filter(Boolean)
  if (causes.length === 0) return
  const why = [
    'may still get lost entries back, so its actions stay paused.',
    ...causes,
    'Recover them as skerry status says. If you can’t wait, add --force, and check your rules by hand after their recovery',
  ]
  throw skerryError('RECOVERY_UNAVAILABLE', node, why.join(' '))
}
