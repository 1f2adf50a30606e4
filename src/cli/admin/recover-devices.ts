import { setTimeout as sleep } from 'node:timers/promises'
import {
  COPY_OUTCOMES,
  COST_OF_MISSING,
  describeMissing,
  type DeviceRecoveryReport,
} from '../../core/device-recovery.ts'
import { counted, countOf } from '../../core/fleet/format.ts'
import { canAsk, confirm } from '../confirm.ts'
import { escapeLine, writeErr, writeOut } from '../output.ts'
import { OPEN_THE_APP, unseenWords } from '../../core/fleet/unseen-devices.ts'
import { shellWord } from '../shell-word.ts'

const POLL_MS = 1000

const MAY_RETURN =
  "The devices that made them may still bring them. Those by REST, by a scheduled task, by the app's server or by an older app can't return whole: enter what they wrote by hand, and then resume without them."

export interface DeviceFlags {
  readonly dryRun?: true
  readonly drop?: true
  readonly dismiss?: true
  readonly foreign?: true
  readonly overwrite?: true
  readonly trust?: string[]
  readonly wait?: true
  readonly yes?: true
  readonly json?: true
}

/** Runs `skerry recover --devices`. */
export async function recoverFromDevices(
  flags: DeviceFlags,
  post: (fields: object) => Promise<string>,
): Promise<void> {
  const { dryRun, drop, dismiss, foreign, overwrite, trust, wait, json } = flags
  const except: string[] = []
  const ask = async (isDryRun: true | undefined) =>
    JSON.parse(
      await post({
        devices: true,
        dryRun: isDryRun,
        drop,
        dismiss,
        foreign,
        overwrite,
        trust,
        except,
      }),
    ) as DeviceRecoveryReport
  if (!dryRun && canAsk(flags)) {
    const preview = await ask(true)
    // A drop also reaches the devices that connect later.
    if (drop || totalOf(preview) + preview.absent.length + preview.erased.length > 0) {
      writeErr(textOf(preview, flags, 'Planned'))
      await confirm((drop ?? dismiss) ? 'Discard these copies for good?' : 'Recover these entries?')
    }
  }
  for (let isFirst = true; ; isFirst = false) {
    const report = await ask(dryRun)
    const { counts, absent, asked, erased } = report
    const heading = dryRun ? 'Nothing was written. Without --dry-run' : 'Done'
    if (
      isFirst ||
      totalOf(report) > 0 ||
      (report.missing && absent.length === 0) ||
      (erased.length > 0 && !dryRun)
    )
      writeOut(json ? `${JSON.stringify(report)}\n` : textOf(report, flags, heading), json)
    const left =
      counts.conflict +
      counts.skipped +
      counts['no file'] +
      (wait || drop ? 0 : absent.length) +
      (drop ? 0 : erased.length)
    if (left > 0 && !dryRun) process.exitCode = 1
    if (!wait || absent.length === 0) {
      if (report.missing && !dryRun && !drop) process.exitCode = 1
      return
    }
    except.push(...asked)
    await sleep(POLL_MS)
  }
}

function totalOf({ counts }: DeviceRecoveryReport): number {
  // A node of 0.9.0 does not count `incomplete`.
  return Object.values(counts).reduce((sum, count) => sum + count, 0)
}

function textOf(
  report: DeviceRecoveryReport,
  { drop, dismiss, overwrite, trust = [], wait }: DeviceFlags,
  heading: string,
): string {
  const { counts, changes, absent, erased, unseen, missing } = report
  // The copies of a missing call are only a part of its work, and would put its tasks in doubt.
  const mayTrust = !report.lacksDecisions
  const refiltered = changes.filter(
    ({ outcome, values }) => outcome === 'conflict' && values?.filtered,
  )
  const row = (...cells: (string | undefined)[]) =>
    cells
      .map((cell = '') => escapeLine(cell))
      .join('\t')
      .trimEnd()
  const unlisted = totalOf(report) - changes.length
  const parts = COPY_OUTCOMES.filter((each) => counts[each] > 0).map(
    (each) => `${countOf(counts[each])} ${each}`,
  )
  const lines = [
    ...changes.flatMap(({ outcome, path, user, why, values }) => [
      row(outcome, path, user, why),
      ...Object.entries(values ?? {}).map(([side, value]) =>
        row('', `${side}: ${value ?? 'no entry'}`),
      ),
    ]),
    unlisted > 0 && `and ${countOf(unlisted)} more`,
    ...absent.map(({ user, count }) =>
      row('absent', 'a device', user, counted(count, 'copy', 'copies')),
    ),
    ...erased.map(({ user, count }) =>
      row('erased', 'a device', user, counted(count, 'copy', 'copies')),
    ),
    parts.length > 0
      ? `${heading}: ${parts.join(', ')}.`
      : 'No connected device has a copy that this node lacks.',
    refiltered.length > 0 &&
      mayTrust &&
      `A write filter would change some copies. If you trust their device, write them unchanged with --overwrite --trust ${refiltered[0]!.user ? 'USER' : '""'}.`,
    dismiss &&
      counts.conflict + counts.skipped > 0 &&
      'The devices keep the copies that had not been listed before, or can be recovered. Run the command without --dismiss first.',
    !dismiss &&
      counts.conflict > refiltered.length &&
      (overwrite
        ? 'The devices keep the copies in conflict, since the node has later values. Enter what you need from them by hand. Then discard them with --dismiss.'
        : 'The devices keep the copies in conflict. See which of them --overwrite --dry-run would take, or discard them with --dismiss.'),
    !dismiss &&
      counts.skipped > 0 &&
      `The devices keep the skipped copies. Remove the cause and try again. A copy that its user may only read returns from the device of its author${mayTrust ? '; if that is lost, --trust USER takes it' : ''}. --dismiss discards them.`,
    changes.some(({ outcome, values }) => outcome === 'conflict' && values?.sum) &&
      'Where a sum is printed, --overwrite writes it. It is right unless the copy already has those additions.',
    ...(report.hasActions && !dismiss && !drop ? adviceOnActions(report, trust) : []),
    counts.incomplete > 0 &&
      'Incomplete entries came from users who may not see some fields. Those have the values that the node had, if any. Check them, or recover a device that sees all fields.',
    counts['no file'] > 0 &&
      'Some files have not arrived. Keep the app open on the devices that have them, or put them again.',
    erased.length > 0 &&
      'Copies were erased at a sign-out, or because a read permission was revoked. Those entries are lost unless another device had them.',
    absent.length > 0 &&
      (drop
        ? 'After a drop, absent devices discard their copies when they connect.'
        : `Have the app opened on the absent devices${wait ? '; this command waits for them' : ', and try again or add --wait'}.`),
    unseen !== undefined &&
      `${escapeLine(unseenWords(unseen))} ${drop ? 'A drop discards those too; --dismiss does not.' : `${OPEN_THE_APP} Then run this command again.`}`,
    missing !== undefined && `${describeMissing(missing)} ${drop ? COST_OF_MISSING : MAY_RETURN}`,
    drop &&
      report.hasActions &&
      'If the data directory from before the restore is whole, going back to it before you resume keeps all calls.',
    report.awaitsResume &&
      `Actions and transactions are paused. ${drop ? 'To go on from here' : 'Once all devices are recovered'}, run: skerry recover --resume`,
  ]
  return `${lines.filter(Boolean).join('\n')}\n`
}

/** Users may not write the effects of actions, and a permission for those would let them bypass the rules. */
function adviceOnActions(
  { counts, changes, lacksDecisions }: DeviceRecoveryReport,
  trust: readonly string[],
): (string | false)[] {
  const skipped = changes.filter(({ outcome }) => outcome === 'skipped')
  const users = [...new Set(skipped.map(({ user = '' }) => user))]
  const flags = users.map((user) => `--trust ${escapeLine(shellWord(user))}`).join(' ')
  const areTrusted = users.every((user) => trust.includes(user))
  return [
    !areTrusted &&
      !lacksDecisions &&
      `Without the seal of their call, entries that an action has written return only by --trust; don't grant users a permission for them. If the skipped entries are plausible, add: ${flags}`,
    areTrusted &&
      users.length > 0 &&
      '--trust takes no more. A sealed result that this node can’t open always stays skipped. Once the writes of its call are back, and you need no other skipped copy, discard them with --dismiss.',
    counts.added + counts.changed + counts.deleted > 0 &&
      'Recovered entries pass no action. If an action or a job of the app has run since the loss, check that nothing was booked or numbered twice.',
  ]
}
