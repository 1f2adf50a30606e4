import { pack, unpack } from '../../../core/codec.ts'
import type { NodePosition } from '../../../core/protocol/recovery.ts'
import { readMetadata } from '../../../store/reading.ts'
import { RECORD } from '../../../store/records.ts'
import type { Store } from '../../../store/store.ts'

// A recovered write names only the start that its copy came from. These records tell what led to that start.

const SOURCES_KEPT = 50

/** The highest position from which a copy was recovered, by the id of its start. */
export type Sources = ReadonlyMap<string, NodePosition>

export async function readSources(store: Store): Promise<Sources> {
  const bytes = await readMetadata(store, RECORD.recoveredFrom)
  return new Map(bytes && (JSON.parse(unpack(bytes) as string) as [string, NodePosition][]))
}

/** Call it before the copies of this position are written. */
export async function addSource(store: Store, start: string, position: NodePosition) {
  const sources = new Map(await readSources(store))
  if (position.seq <= (sources.get(start)?.seq ?? -1)) return
  const value = pack(JSON.stringify([...sources.set(start, position)].slice(-SOURCES_KEPT)))
  await store.saveNotes([{ name: RECORD.recoveredFrom, value }])
}
