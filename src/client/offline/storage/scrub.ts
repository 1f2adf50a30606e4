import type { Change } from './engine.ts'
import { blankLine, changesIn } from './log-line.ts'
import { type FileHandle, node } from './node.ts'

const LINE_FEED = 10

/** A line of the log. Its changes have `{}` in place of their rows, to save memory. */
interface Line {
  readonly start: number
  readonly end: number
  readonly changes: readonly Change[]
}

/**
 * Blanks each line of a log that no current row needs. It writes in place, since a compaction would need room for a
 * copy. Lines with current rows stay untouched, so a crash can't damage them.
 * @param exists tells whether the row that a change names is still wanted
 * @returns the deletes that must be appended, since an unwanted row shares its line with a wanted one
 */
export async function scrub(path: string, exists: (change: Change) => boolean): Promise<Change[]> {
  const files = node('node:fs').promises
  const lines = linesIn(await files.readFile(path))
  const latest = new Map(lines.flatMap(({ changes }) => changes.map((one) => [nameOf(one), one])))
  /** The rows that the lines kept so far would load. */
  const loaded = new Map<string, Change>()
  const isNeeded = (change: Change): boolean =>
    change[2] ? exists(change) && latest.get(nameOf(change)) === change : loaded.has(nameOf(change))
  const file = await files.open(path, 'r+')
  try {
    let size = 0
    for (const { start, end, changes } of lines) {
      if (!changes.some(isNeeded)) {
        if (changes.length > 0) await overwrite(file, start, blankLine(end - start))
        continue
      }
      size = end
      for (const change of changes) {
        if (change[2]) loaded.set(nameOf(change), change)
        else loaded.delete(nameOf(change))
      }
    }
    await file.datasync()
    await file.truncate(size)
    await file.datasync()
  } finally {
    await file.close()
  }
  return [...loaded.values()]
    .filter((one) => !exists(one))
    .map(([table, key]) => [table, key, undefined])
}

function linesIn(bytes: Uint8Array): Line[] {
  const lines: Line[] = []
  const decoder = new TextDecoder()
  for (let start = 0, end; (end = bytes.indexOf(LINE_FEED, start) + 1) > 0; start = end) {
    const changes = changesIn(decoder.decode(bytes.subarray(start, end - 1)))
    if (changes === undefined) throw new Error('the file was damaged while it was open')
    lines.push({ start, end, changes: changes.map(([table, key, row]) => [table, key, row && {}]) })
  }
  return lines
}

function nameOf([table, key]: Change): string {
  return JSON.stringify([table, key])
}

async function overwrite(file: FileHandle, at: number, text: string): Promise<void> {
  const bytes = new TextEncoder().encode(text)
  for (let done = 0; done < bytes.length;)
    done += (await file.write(bytes, done, bytes.length - done, at + done)).bytesWritten
}
