import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PRIVATE_FILE } from '../../../core/mode.ts'
import type { Mark } from '../continuous/sender.ts'

// The mark is no metadata record, since its last version is written after the store's last commit. It needs no sync:
// without it, the next start takes a base, and counts the backup's delay from then.

const MARK_FILE = 'backup.mark'

export function readMark(data: string): Mark {
  try {
    return { ...(JSON.parse(readFileSync(join(data, MARK_FILE), 'utf8')) as Mark) }
  } catch {
    return {}
  }
}

export function writeMark(data: string, mark: Mark): void {
  writeFileSync(join(data, MARK_FILE), JSON.stringify(mark), { mode: PRIVATE_FILE })
}
