/** The entry point of `skerry/react`; the application provides `react`. */
export { type Seen, useSync, useWatch } from './features/react/client/hooks.ts'
