import {
  type DatabaseFactory,
  IndexedEngine,
} from '../../../src/client/offline/storage/indexeddb.ts'
import { deviceStorageSuite } from '../../../src/testing/device-storage.ts'
import { system } from '../../../src/client/system.ts'

const runs: Promise<string>[] = []
deviceStorageSuite({
  test: (name, body) =>
    runs.push(
      body().then(
        () => 'passed',
        (error) => `${name}: ${error}`,
      ),
    ),
  storage: (name) => IndexedEngine.connect(system.globals.indexedDB as DatabaseFactory, name),
})
Object.assign(globalThis, { outcomes: Promise.all(runs) })
