import { AsyncLocalStorage } from 'node:async_hooks'

/** Runs `work` as other code of the process, so that a test can make a conflict from inside a transaction. */
export const meanwhile: <T>(work: () => T) => T = AsyncLocalStorage.snapshot()
