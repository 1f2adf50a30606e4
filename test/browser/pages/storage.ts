import { type DatabaseFactory, IndexedEngine } from '../../../src/client/offline/indexeddb.ts'
import { globals } from '../../../src/client/offline/platform.ts'
import { deviceStorageSuite } from '../../../src/testing/device-storage.ts'

const runs: Promise<string>[] = []
deviceStorageSuite({
  test: (name, body) =>
    runs.push(
      body().then(
        () => 'passed',
        (error) => `${name}: ${error}`,
      ),
    ),
  storage: (name) => IndexedEngine.connect(globals.indexedDB as DatabaseFactory, name),
})
Object.assign(globalThis, { outcomes: Promise.all(runs) })
