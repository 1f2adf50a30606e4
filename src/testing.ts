/**
 * Test tools for custom storage or embedded use of Skerry: simulated outages, virtual time and conformance suites.
 *
 * @module
 */
export { VirtualEnv } from './testing/env.ts'
export { LinkProxy } from './testing/proxy.ts'
export { deviceStorageSuite } from './testing/device-storage.ts'
export type { DeviceStorageSuiteOptions } from './testing/device-storage.ts'
export { engineSuite } from './testing/engine.ts'
export type { EnginePlace, EngineSuiteOptions } from './testing/engine.ts'
export { registrySuite } from './testing/registry.ts'
export type { RegistrySuiteOptions, RegistryUnderTest } from './testing/registry.ts'
export { storeSuite } from './testing/store.ts'
export type { OpenOptions, StorePlace, StoreSuiteOptions } from './testing/store/scene.ts'
export type { Engine, EngineItem, EngineOp, EngineRange } from './store/engine.ts'
export type { CollectionRule } from './store/replication.ts'
export type {
  Acknowledgement,
  Change,
  Checkpoint,
  Commit,
  StoredConflict as Contest,
  Decide,
  FeedPage,
  HashedEntry,
  HashedPage,
  Horizon,
  Listing,
  Merged,
  MergeSource,
  Position,
  Store,
  Withheld,
  Write,
  Written,
} from './store/store.ts'
