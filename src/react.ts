/** The entry point of `skerry/react`; the application provides `react`. */
export { useFile, useSync, useWatch } from './client/react.ts'
export type { Seen, SeenFile, UseWatchOptions } from './client/stores.ts'
