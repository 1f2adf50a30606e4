import type * as Y from 'yjs'
import type { Client } from '../client.ts'
import type { ClientError } from '../error.ts'
import type { Platform } from '../platform.ts'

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
