/** The entry point of `skerry/yjs`; the application provides `yjs`. */
export type { AwarenessLike } from './client/yjs/awareness.ts'
export type { ProviderEvents } from './client/yjs/events.ts'
export { deleteDocument, type ProviderOptions, SkerryProvider } from './client/yjs/provider.ts'
export { readRefusedText, readStrandedText } from './client/yjs/stranded-text.ts'
