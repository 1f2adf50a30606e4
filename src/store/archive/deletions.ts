import { stampOf } from '../../core/entry.ts'
import type { Deletion } from '../history.ts'
import { prefixRange } from '../layout.ts'
import type { StoreEngine } from '../store-engine.ts'
import { pathOfGone, stampOfGone } from './record.ts'

/** Lists the paths that hold a tombstone, then those that have only their history left. */
export async function* deletionsIn(engine: StoreEngine): AsyncGenerator<readonly Deletion[]> {
  for await (const chunk of engine.walk({ by: 'deletion', after: 0 })) {
    yield chunk.map(({ entry }) => ({ path: entry.path, stamp: stampOf(entry), tombstone: entry }))
  }
  for await (const chunk of engine.scan(prefixRange('y'))) {
    const gone = chunk.map(([key]) => ({ path: pathOfGone(key), stamp: stampOfGone(key) }))
    // The record stays when its path is written again.
    yield gone.filter(({ path }) => engine.held(path) === undefined)
  }
}
