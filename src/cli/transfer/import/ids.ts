import { lastSegment } from '../../../core/path.ts'
import type { Compared } from './effects.ts'
import type { EntryPages } from './listing.ts'
import type { PathRecord } from './placing.ts'
import { lineFault } from './row.ts'

/**
 * Refuses a row that would create `42` instead of updating `0042`, unless the file has both.
 * @param pages the glob's entries, which are read only if a new id is a number
 * @throws SKERRY_FILE_INVALID naming both ids
 */
export async function assertIdsIntact(
  records: readonly PathRecord[],
  compared: Compared,
  pages: EntryPages,
  file: string,
): Promise<void> {
  const ids = new Set<string>()
  const newLines = new Map<string, number>()
  for (const record of records) {
    const id = lastSegment(record.path)
    ids.add(id)
    if (record.isTableRow && !compared.has(record) && /^\d+$/.test(id))
      newLines.set(id, record.line)
  }
  if (newLines.size === 0) return
  for await (const entries of pages) {
    for (const entry of entries) {
      const stored = JSON.parse(entry.get('index')!) as string
      const short = stored.replace(/^\+?0*(?=\d)/, '')
      const line = newLines.get(short)
      if (line === undefined || ids.has(stored)) continue
      const advice = 'open that column as text, or create the new entry first'
      throw lineFault(
        file,
        line,
        `a spreadsheet may have shortened the id '${stored}' to '${short}'; ${advice}`,
      )
    }
  }
}
