import { getHeapStatistics } from 'node:v8'
import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'
import { silent } from '../../../server/log.ts'
import { diagnoseIndexes } from '../findings.ts'
import { Indexes } from '../indexes.ts'
import { IndexFiles } from './files.ts'

/** The share of the heap that all indexes together may take. */
const HEAP_SHARE = 0.4

/** Starts building the configured indexes. A node with a data directory saves them there, except text indexes. */
export function indexesFeature({ store, env, options }: NodeContext): BuiltInFeature {
  const { index, textIndex, unique, data, logger = silent } = options
  const failed = (err: unknown) => logger.warn({ err }, 'the snapshot of an index is unavailable')
  const indexes = new Indexes({
    ...{ store, env, index, textIndex, unique },
    maxBytes: getHeapStatistics().heap_size_limit * HEAP_SHARE,
    snapshots: data === undefined ? undefined : { store, files: new IndexFiles(data), failed },
  })
  return {
    name: 'indexes',
    indexes,
    status: () => indexes.status(),
    diagnose: () => diagnoseIndexes(indexes.status()),
    stop: () => indexes.save(),
  }
}
