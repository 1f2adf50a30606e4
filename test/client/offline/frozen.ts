import type { OpenEngine, Row, TableName } from '../../../src/client/offline/storage/engine.ts'
import { fromText } from '../../../src/client/offline/storage/text.ts'
import { unzipped } from '../../released/directory.ts'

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
