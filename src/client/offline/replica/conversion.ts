import { isGlob } from '../../../core/path.ts'
import { patternOf } from '../../../core/query/target.ts'
import { timestampOf } from '../../entry.ts'
import { Selector } from './selector.ts'
import type { EntryTable } from './table.ts'
import { deletion, rankOf, versionsOf } from './version.ts'
import type { CachedAnswerRow } from '../storage/schema.ts'

/** Puts the answers that an earlier release has cached into the table. Where they disagree, the newest counts. */
export function convert(answers: readonly CachedAnswerRow[], table: EntryTable): void {
  for (const { pattern: target, value } of [...answers].sort((a, b) => a.keptAtMs - b.keptAtMs)) {
    const selector = new Selector(target, table)
    const versions = versionsOf(value, '', table.nowMs())
    const last = versions.length === selector.query.limit ? versions.at(-1) : undefined
    const listed = new Set(versions.map(({ path }) => path))
    // An entry that a filtered list lacks may only have changed, so its last known version stays.
    if (selector.conditions.length === 0 && !last) {
      for (const stored of table.matching(patternOf(target)))
        if (!listed.has(stored.path))
          table.set(stored.path, deletion(stored.path, timestampOf(stored), '', table.nowMs()))
    }
    for (const version of versions)
      if (rankOf(version) >= rankOf(table.get(version.path))) table.set(version.path, version)
    if (isGlob(target) || value === null) table.cover(selector, last)
  }
}
