import { workerData } from 'node:worker_threads'
import type { Driver } from '../driver.ts'

// Node 22 warns that its SQLite is experimental.
process.emitWarning = () => undefined

/** The class of the main thread's SQLite library. */
// eslint-disable-next-line @typescript-eslint/no-require-imports -- a thread's text runs as CommonJS
export const { DatabaseSync } = require((workerData as { driver: string }).driver) as Driver
