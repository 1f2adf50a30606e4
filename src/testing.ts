/**
 * Test tools for custom storage or embedded use of Skerry: simulated outages, virtual time and conformance suites.
 *
 * @module
 */
export { VirtualEnv } from './testing/env.ts'
export { LinkProxy } from './testing/proxy.ts'
export { deviceStorageSuite } from './testing/device-storage.ts'
export type { DeviceStorageSuiteOptions } from './testing/device-storage.ts'
export { registrySuite } from './testing/registry.ts'
export type { RegistrySuiteOptions, RegistryUnderTest } from './testing/registry.ts'
