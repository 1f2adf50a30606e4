import { readdir, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { depthOf } from '../../core/path.ts'
import type { EngineItem } from '../engine.ts'
import { isIndex, stepsOf } from '../items.ts'
import { pathOfVersionKey } from '../layout.ts'
import { connect } from '../sqlite/driver.ts'
import { sizeOfFile } from '../sqlite/files.ts'
import { DATABASE, LIST_NEW, LOSE } from '../sqlite/schema.ts'
import type { StoreEngine, StoreStep } from '../store-engine.ts'
import {
  BUILDING,
  commitMove,
  type ConversionListener,
  finishMove,
  isOldData,
} from '../sqlite/building.ts'
import type { OldData } from './old-data.ts'

/** A conversion from LevelDB needs this multiple of the old files' size in free space, plus `MARGIN_BYTES`. */
const GROWTH = 3
const MARGIN_BYTES = 16 * 1024 * 1024

/**
 * Converts the LevelDB of an earlier release. An interrupted conversion starts anew.
 * @param create makes an empty engine in a directory
 */
export async function convert(
  dir: string,
  create: (dir: string) => Promise<StoreEngine>,
  onProgress: ConversionListener = () => undefined,
): Promise<void> {
  const names = await readdir(dir)
  if (names.includes(DATABASE)) {
    throw new Error(`it holds '${DATABASE}' and data of an earlier version; move one of them away`)
  }
  const building = join(dir, BUILDING)
  await rm(building, { recursive: true, force: true })
  await assertRoom(dir, names.filter(isOldData))
  const old = await (await import('./old-data.ts')).OldData.open(dir)
  let records: number
  try {
    const isStore = await old.isStore()
    records = await copy(old, await create(building), isStore, onProgress)
    await recordFaults(old, join(building, DATABASE), isStore)
    // LevelDB's lock keeps an earlier release from writing until here.
    await commitMove(dir)
  } catch (error) {
    await rm(building, { recursive: true, force: true })
    throw error
  } finally {
    await old.close()
  }
  await finishMove(dir)
  onProgress(records, true)
}

async function assertRoom(dir: string, names: readonly string[]): Promise<void> {
  const size = names.reduce((sum, name) => sum + sizeOfFile(join(dir, name)), 0)
  const { bavail, bsize } = await statfs(dir)
  const [needed, free] = [GROWTH * size + MARGIN_BYTES, bavail * bsize]
  if (free >= needed) return
  const megabytes = (bytes: number) => `${Math.ceil(bytes / 1_000_000)} MB`
  throw new Error(
    `its data is of an earlier version, and has to be converted: ` +
      `that needs ${megabytes(needed)} of free space, and there are ${megabytes(free)}`,
  )
}

/** Copies all readable records from `old` to `engine`, and closes `engine`. Returns the number copied. */
async function copy(
  old: OldData,
  engine: StoreEngine,
  isStore: boolean,
  onProgress: ConversionListener,
) {
  const stepsOfItem = ([key, value]: EngineItem): StoreStep[] => {
    try {
      return isStore ? stepsOf([[key, value]]) : [{ key, value }]
    } catch {
      // Releases without checksums may have left unreadable values.
      old.damaged.push(key)
      return []
    }
  }
  let records = 0
  try {
    onProgress(records, false)
    for await (const items of old.chunks()) {
      await engine.write(items.flatMap(stepsOfItem))
      onProgress((records += items.length), false)
    }
    return records
  } finally {
    await engine.close()
  }
}

/**
 * Carries known data loss over from the old database to the converted one. Writes each damaged record as a row with a
 * wrong checksum. The node then reports that record as damaged and fetches it from peers.
 */
async function recordFaults(old: OldData, file: string, isStore: boolean): Promise<void> {
  const loss = await old.loss()
  using connection = connect(file)
  connection.begin('IMMEDIATE')
  if (loss !== undefined) connection.run(LOSE, loss.why, Number(loss.isOfAnyAge))
  const lastId = connection.number('SELECT max(id) FROM versions')
  const version =
    "INSERT OR IGNORE INTO versions VALUES (NULL, ?, ?, -1, 0, '', 0, '', NULL, -1, NULL)"
  const record = "INSERT OR IGNORE INTO records VALUES (NULL, ?, x'', -1)"
  for (const key of old.damaged) {
    const path = isStore ? pathOfVersionKey(key) : undefined
    if (path !== undefined) connection.run(version, depthOf(path), path)
    else if (!isStore || !isIndex(key)) connection.run(record, key)
  }
  connection.run(LIST_NEW, lastId)
  connection.commit()
}
