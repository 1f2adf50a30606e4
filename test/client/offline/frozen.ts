import type { OpenEngine, Row, TableName } from '../../../src/client/offline/storage/engine.ts'
import { fromText } from '../../../src/client/offline/storage/text.ts'
import { unzipped } from '../../released/directory.ts'

/** A few minutes after the scenes of 0.5.0 and 0.8.0 were frozen. Their unsent writes expire. */
export const FROZEN_AT_MS = Date.parse('2027-01-09T15:05Z')

/** The rows of a device's databases, by their names. */
type Databases = Record<string, Record<TableName, Row[]>>

/**
 * Puts the databases that an old client has left into a device, in the place of those with their names.
 * @param scene a key of that release's `storages.json.gz`, which test/released/README.md describes
 */
export async function loadFrozen(commit: string, scene: string, storage: OpenEngine) {
  const scenes = fromText(await unzipped(`${commit}/storages.json.gz`)) as Record<string, Databases>
  for (const [name, stored] of Object.entries(scenes[scene]!)) {
    const names = Object.keys(stored) as TableName[]
    const engine = await storage(name)
    await engine.change(names, async (tables) => {
      for (const table of names) {
        tables[table].clear()
        for (const row of stored[table]) tables[table].put(row)
      }
    })
  }
}
