import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

/** The folders of `src/features`. */
export const FEATURES = readdirSync(join(root, 'src/features'))

/** The features that a feature imports, and is deleted with. */
export const NEEDS: Record<string, readonly string[]> = {
  cluster: ['redis'],
  dashboard: ['status'],
  events: ['cluster'],
  metrics: ['status'],
}
