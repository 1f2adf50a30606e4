import { workerData } from 'node:worker_threads'
import type { Driver } from '../driver.ts'
import { withExitDeferred } from '../exit-guard.ts'

const { driver, guard } = workerData as { driver: string; guard: Int32Array | undefined }

// Node 22 warns that its SQLite is experimental.
process.emitWarning = () => undefined

/** Runs code that calls the SQLite library. */
export function usingDriver<T>(use: () => T): T {
  return guard ? withExitDeferred(guard, use) : use()
}

/** The class of the main thread's SQLite library. */
// eslint-disable-next-line @typescript-eslint/no-require-imports -- a thread's text runs as CommonJS
export const { DatabaseSync } = usingDriver(() => require(driver) as Driver)
