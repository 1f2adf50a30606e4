import { naming } from '../../../core/errors/excerpt.ts'
import { lastSegment } from '../../../core/path.ts'
import { SCIENTIFIC } from './damage.ts'
import type { Compared } from './effects.ts'
import type { EntryPages } from './listing.ts'
import type { PathRecord } from './placing.ts'

/**
 * Warns of each row that would create `42` instead of updating `0042`, unless the file has both, and of rounded ids.
 * @param pages at least the entries whose id begins with `0` or `+`, which are read only if a new id is a number
 */
export async function shortenedIdWarnings(
  records: readonly PathRecord[],
  compared: Compared,
  pages: EntryPages,
): Promise<string[]> {
  const [ids, newIds] = [new Set<string>(), new Set<string>()]
  const found: string[] = []
  for (const record of records) {
    const id = lastSegment(record.path)
    ids.add(id)
    if (!record.isTableRow || compared.has(record)) continue
    if (/^\d+$/.test(id)) newIds.add(id)
    if (SCIENTIFIC.test(id)) found.push(`'${id}'`)
  }
  for await (const entries of newIds.size > 0 ? pages : []) {
    for (const entry of entries) {
      const stored = JSON.parse(entry.get('index')!) as string
      const short = stored.replace(/^\+?0*(?=\d)/, '')
      if (newIds.has(short) && !ids.has(stored)) found.push(`'${short}' beside '${stored}'`)
    }
  }
  const advice = 'if a spreadsheet has shortened the ids, open that column as text'
  return found.length === 0 ? [] : [`it creates ${naming(found)}; ${advice}`]
}
