import { join } from 'node:path'
import { connect } from '../sqlite/driver.ts'
import { DATABASE } from '../sqlite/schema.ts'
import { formatPosition, PROGRESS } from '../sqlite/session.ts'
import type { Positions } from './changes.ts'
import { partsOf } from './directory.ts'

/**
 * Reads the last commit of each database in a data directory, whose lock the caller holds. Some of them are opened
 * only later.
 * @returns undefined if one can't be read. Opening it then converts it, repairs it or names the cause.
 */
export async function readPositions(data: string): Promise<Positions | undefined> {
  const positions: Record<string, string> = {}
  for (const [name, dir] of await partsOf(data)) {
    try {
      using connection = connect(join(dir, DATABASE), true)
      const [writes, id] = connection.get(PROGRESS)!
      positions[name] = formatPosition(Number(writes), Number(id))
    } catch {
      return undefined
    }
  }
  return positions
}
