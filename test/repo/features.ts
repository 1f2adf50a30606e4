import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

/** The folders of `src/features`. */
export const FEATURES = readdirSync(join(root, 'src/features'))

/** The features that a feature imports, and is deleted with. */
export const NEEDS: Record<string, readonly string[]> = {
  // Backups for earlier releases have the index records that Redis still keeps.
  backup: ['redis'],
  dashboard: ['status'],
  events: ['cluster'],
  metrics: ['status'],
  redis: ['cluster'],
}
