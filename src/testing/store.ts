import { collectionSuite } from './store/collection.ts'
import { driftSuite } from './store/drift.ts'
import { feedSuite } from './store/feed.ts'
import { historySuite } from './store/history.ts'
import { mergingSuite } from './store/merging.ts'
import type { StoreSuiteOptions } from './store/scene.ts'
import { restampingSuite } from './store/restamping.ts'
import { writesSuite } from './store/writes.ts'

/**
 * Registers the conformance tests that every implementation of `Store` must pass. They run in any test framework, on
 * virtual time.
 *
 * @example
 * import { test } from 'node:test'
 * import { storeSuite } from 'skerry/testing'
 *
 * storeSuite({ test, place: async () => makeAnEmptyPlaceForMyStore() })
 */
export function storeSuite(options: StoreSuiteOptions): void {
  writesSuite(options)
  mergingSuite(options)
  feedSuite(options)
  historySuite(options)
  driftSuite(options)
  restampingSuite(options)
  collectionSuite(options)
}
