import { pack } from '../../core/codec.ts'
import type { Hash } from '../../core/entry.ts'
import { EVERYTHING } from '../../core/path.ts'
import { indexOps } from '../index-keys.ts'
import type { DamageListener, Engine, EngineItem } from '../engine.ts'
import { itemOf } from '../items.ts'
import { FORMAT_KEY, KIND, prefixRange } from '../layout.ts'
import type { StoreEngine } from '../store-engine.ts'

// Release 0.1.0 stores entries and their indexes as LevelDB records. It uses format 2, or format 3 while the tombstones
// of a range delete are still unwritten.

const FORMAT = 2
const RANGE_DELETE_FORMAT = 3

/** Converts the records of a store to the layout of release 0.1.0. */
export function inFormat2(engine: StoreEngine, hash: Hash): Pick<Engine, 'scan'> {
  return { scan: ({ damaged }) => allRecords(engine, hash, damaged) }
}

async function* allRecords(
  engine: StoreEngine,
  hash: Hash,
  damaged: DamageListener | undefined,
): AsyncGenerator<readonly EngineItem[]> {
  for await (const chunk of engine.walk({ by: 'path', pattern: EVERYTHING, damaged })) {
    yield chunk.flatMap((stored) => {
      const { path } = stored.entry
      const indexes = indexOps({ path, held: stored, old: undefined }, hash)
      return [itemOf(stored), ...indexes.map(({ key, value }): EngineItem => [key, value!])]
    })
  }
  for await (const chunk of engine.walk({ by: 'change', after: 0 })) {
    const listed = chunk.flatMap(({ seq, entry }) => [seq, entry.path])
    yield [[`s${chunk.at(-1)!.seq.toString(16).padStart(14, '0')}`, pack(listed)]]
  }
  let format = FORMAT
  for await (const chunk of engine.scan({ ...prefixRange(''), damaged })) {
    if (chunk.some(([key]) => key.startsWith(KIND.rangeDelete))) format = RANGE_DELETE_FORMAT
    yield chunk.filter(([key]) => key !== FORMAT_KEY)
  }
  yield [[FORMAT_KEY, pack(format)]]
}
