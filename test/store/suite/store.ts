import { collectionSuite } from './collection.ts'
import { driftSuite } from './drift.ts'
import { feedSuite } from './feed.ts'
import { historySuite } from './history.ts'
import { mergingSuite } from './merging.ts'
import type { StoreSuiteOptions } from './scene.ts'
import { restampingSuite } from './restamping.ts'
import { writesSuite } from './writes.ts'

/**
 * Registers the conformance tests that every implementation of `Store` must pass. They run in any test framework, on
 * virtual time.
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
