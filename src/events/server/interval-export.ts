import { access, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { PRIVATE_DIRECTORY } from '../../core/mode.ts'
import type { Coordinator } from '../../events/coordinator.ts'
import type { Interval } from '../../events/log/interval.ts'
import { exportEvents } from '../../events/reading/export.ts'

/** Length of an event key's prefix up to the minute, such as `20260101T0000`. */
const MINUTE = 13

/** Exports an interval's events from all nodes to one file. Skips an existing file, which is always complete. */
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
