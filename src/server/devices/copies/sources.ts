import type { NodePosition } from '../../../core/protocol/recovery.ts'
import { encodeRecord, readRecord } from '../../../store/metadata.ts'
import { RECORD } from '../../../store/records.ts'
import type { Store } from '../../../store/store.ts'

// A recovered write names only the start that its copy came from. These records tell what led to that start.

const SOURCES_KEPT = 50

/** The highest position from which a copy was recovered, by the id of its start. */
export type Sources = ReadonlyMap<string, NodePosition>

export function readSources(store: Store): Sources {
  return new Map(readRecord<[string, NodePosition][]>(store, RECORD.recoveredFrom))
}

/** Call it before the copies of this position are written. */
export async function addSource(store: Store, start: string, position: NodePosition) {
  const sources = new Map(readSources(store))
  if (position.seq <= (sources.get(start)?.seq ?? -1)) return
  const kept = [...sources.set(start, position)].slice(-SOURCES_KEPT)
  await store.saveNotes([encodeRecord(RECORD.recoveredFrom, kept)])
}
