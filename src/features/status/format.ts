import { spanOf } from '../../core/fleet/format.ts'
import type { BackupReport } from '../../core/fleet/report.ts'

export { counted, countOf, listed, spanOf } from '../../core/fleet/format.ts'

/** Says how many files wait on a node. */
export function fileWords(files: {
  unsent: number
  awaited: number
  refusal?: string | undefined
}): string {
  const { unsent, awaited, refusal } = files
  return `${unsent} to send, ${awaited} not here yet${refusal ? `; refused with ${refusal}` : ''}`
}

/** Says how current a node's backup is, with advice if it has none. */
export function describeBackup(
  { isScheduled, lastMs, behindMs }: BackupReport,
  formatMoment: (ms: number) => string,
): [state: string, advice?: string] {
  if (behindMs === 0) return ['continuous, has every write']
  if (behindMs !== undefined) return [`continuous, ${spanOf(Math.max(1000, behindMs))} behind`]
  if (lastMs !== undefined) return [`last on ${formatMoment(lastMs)}`]
  return isScheduled ? ['no backup yet'] : ['no backup', 'set --backup-to or --backup-dir']
}
