import type * as Y from 'yjs'
import type { Client } from '../client.ts'
import type { ClientError } from '../error.ts'
import type { Platform } from '../platform.ts'
import type { SyncState } from '../status.ts'

/** True if writes can wait on the device. */
export function hasOutbox({ storage }: SyncState): boolean {
  return storage !== undefined && storage !== 'memory'
}

/** The state and services that the parts of a provider share. */
export interface ProviderHost {
  readonly client: Client
  readonly platform: Platform
  readonly path: string
  readonly doc: Y.Doc
  /** True while the provider is open, and a call of the client would belong to the document's user. */
  readonly isCurrent: () => boolean
  readonly newPath: () => string
  readonly report: (error: ClientError) => void
}
