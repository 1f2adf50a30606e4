import { access, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { PRIVATE_DIRECTORY } from '../../core/mode.ts'
import type { Coordinator } from '../../events/coordinator.ts'
import type { Interval } from '../../events/log/interval.ts'
import { exportEvents } from '../../events/reading/export.ts'

/** Date and time to the minute, at which intervals begin and end: `20260101T0000`. */
const MINUTE = 13

/**
 * Writes the events of an interval, those of all nodes, to a file of its own. A file that is there is
 * complete, so it is left as it is.
 */
export async function exportInterval(
  coordinator: Coordinator,
  { from, below }: Interval,
  directory: string,
): Promise<void> {
  // Names both ends, so that files of different interval lengths can't collide.
  const name = `${from.slice(0, MINUTE)}-${below.slice(0, MINUTE)}`
  const file = join(directory, `${name}.ndjson.gz`)
  const isThere = await access(file).then(
    () => true,
    () => false,
  )
  if (isThere) return
  await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY })
  await exportEvents(coordinator.scanTexts({ from, to: below }), file)
}
