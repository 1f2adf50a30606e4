import type { Hello } from '../../../core/protocol/greeting.ts'
import { checkRequest } from '../../../core/protocol/replica.ts'
import type { Requester } from '../node-requests.ts'
import type { Outbox } from '../outbox/outbox.ts'
import { asHidden } from '../replica/intake.ts'
import { areCovered } from '../replica/table.ts'
import type { NoticeRow } from '../storage/schema.ts'

/**
 * Removes those of the reports whose entries the user may no longer read. Under a row-level permission, only the node
 * can tell, and a deleted entry looks like a hidden one.
 */
export async function removeHiddenConflicts(
  rows: readonly NoticeRow[],
  { rights, conditional = [] }: Hello,
  outbox: Outbox,
  node: Requester,
): Promise<void> {
  // A result belongs to its caller, who need not be able to read the call.
  const reports = rows.filter((row) => 'conflict' in row)
  const paths = [...new Set(reports.map(({ path }) => path))]
  const remove = async (hidden: readonly string[]) => {
    const keys = new Set(reports.filter(({ path }) => hidden.includes(path)).map(({ key }) => key))
    if (keys.size > 0) await outbox.removeConflicts(({ key }) => keys.has(key))
  }
  await remove(paths.filter((path) => !areCovered([path], rights.read)))
  const asked = paths.filter((path) => areCovered([path], conditional))
  const answers = await Promise.all(
    asked.map((path) => node.ask(checkRequest(path)).catch(asHidden)),
  )
  await remove(asked.filter((_, at) => answers[at] === 'null'))
}
