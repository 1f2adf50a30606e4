import { isEffectOrigin } from '../action.ts'
import type { Entry } from '../entry.ts'
import { deviceOf } from '../write-base.ts'
import { isDeviceWrite } from './device-writes.ts'
import { versionIn } from './entries.ts'
import { isDerived } from './migration/derived.ts'
import { amountsIn } from './rule/addition.ts'
import { leavesOf } from './rule/changes.ts'
import { isRevert, lastAssignment, type Timestamped } from './rule/writes.ts'

/**
 * Lists the fields of an addition, by key, that somebody else has patched directly between a device's call and `now`.
 * Such a patch is a counter reset, which has seen what the call stands for. A value that a function has worked out from
 * the stored one has not, and neither has a replacement of the whole entry.
 * @param amounts the addition, as JSON text
 */
export function findCoveredFields(
  entry: Entry,
  amounts: string,
  call: { readonly origin: string; readonly stamp: bigint },
  now: bigint,
): string[] {
  if (entry.members === undefined || entry.data === null) return []
  const version = versionIn(entry)
  const isCovered = (key: string) => {
    const reset = lastAssignment(version, key)
    const isOwn = isDeviceWrite(reset) && deviceOf(reset.author.origin) === deviceOf(call.origin)
    const isLater = reset.stamp > call.stamp && reset.stamp <= now
    return reset !== version.whole && isLater && !isOwn && isDirect(reset)
  }
  return leavesOf(amountsIn(amounts))
    .map(([key]) => key)
    .filter(isCovered)
}

function isDirect(write: Timestamped): boolean {
  const { origin, via } = write.author
  return via !== origin && !isEffectOrigin(origin) && !isRevert(write) && !isDerived(write)
}
