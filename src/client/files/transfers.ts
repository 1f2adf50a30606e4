import { FILE_HASH, type FileReference, passiveType, SVG } from '../../core/file.ts'
import { serial } from '../../core/serial.ts'
import { clientError } from '../error.ts'
import type { UserScope } from '../identity.ts'
import type { Platform } from '../platform.ts'
import { nextChange, type SyncStatus } from '../status.ts'
import { toBase64 } from './base64.ts'
import { bytesOf, type Content, contentOf, hasBlobs } from './content.ts'
import { contentFrom } from './source.ts'
import { type Endpoint, FileTransport, referenceTo } from './transport.ts'

/** The files of the signed-in user on this device. */
export interface LocalFiles {
  put(file: FileReference, content: Content): Promise<void>
  get(file: FileReference): Promise<Content | undefined>
}

export interface FilesHost {
  readonly platform: Platform
  readonly status: SyncStatus
  /** The files on this device; undefined without offline mode. */
  readonly local:
    | {
        putFile(scope: UserScope, file: FileReference, content: Content): Promise<boolean>
        getFile(scope: UserScope, file: FileReference): Promise<Content | undefined>
      }
    | undefined
  readonly onReset: (listener: () => void) => () => void
  /** Returns the node to ask as this user, or undefined to wait for one. Throws to end the transfer. */
  route(scope: UserScope): Endpoint | undefined
  isUnreachable(): boolean
  /** @throws SKERRY_CLIENT_CLOSED */
  scope(): UserScope
}

/** Implements `client.files`. Loaded on demand. */
export class Transfers {
  readonly #host: FilesHost
  readonly #up = new WeakMap<UserScope, FileTransport>()
  readonly #down: FileTransport
  readonly #inOrder = serial()
  readonly #unsentBytes = new Map<FileReference, number>()

  constructor(host: FilesHost) {
    this.#host = host
    // A download continues under the next user.
    this.#down = new FileTransport(host.platform, () => host.route(host.scope()))
  }

  async put(source: unknown, type: string | undefined, scope: UserScope): Promise<FileReference> {
    const content = await contentFrom(source, type, this.#host.platform.globals)
    const file = await referenceTo(content)
    // This throws if the client was closed meanwhile.
    this.#host.scope()
    const { local } = this.#host
    const isStored = local !== undefined && (await local.putFile(scope, file, content))
    if (!isStored) await this.#upload(scope, file, content)
    return file
  }

  async get(path: string, file: FileReference): Promise<Blob> {
    if (hasBlobs()) return (await this.#read(path, file)) as Blob
    throw clientError('CLIENT_PLATFORM_LACKS', 'Blobs of bytes', 'use files.bytes or files.url')
  }

  async bytes(path: string, file: FileReference): Promise<Uint8Array<ArrayBuffer>> {
    return bytesOf(await this.#read(path, file))
  }

  async url(path: string, file: FileReference): Promise<string> {
    const content = await this.#read(path, file)
    // An object URL has the origin of the page, where an opened SVG would run its scripts. A data URL has none.
    if (content.type === SVG) return `data:${SVG};base64,${await toBase64(content)}`
    const type = passiveType(content.type)
    if (hasBlobs()) return URL.createObjectURL(contentOf([content], type) as Blob)
    return `data:${type.replaceAll(' ', '')};base64,${await toBase64(content)}`
  }

  async #read(path: string, file: FileReference): Promise<Content> {
    if (typeof path !== 'string' || !FILE_HASH.test(file?.$file))
      throw clientError(
        'CLIENT_OPTION_INVALID',
        'file',
        'pass the path of an entry, and a reference in it',
      )
    const { local } = this.#host
    const kept = await local?.getFile(this.#host.scope(), file)
    // A device says at once that it is offline, rather than wait for a connection.
    if (local && !kept) await this.#assertOnline()
    return kept ?? this.#down.download(path, file, true)
  }

  async #assertOnline(): Promise<void> {
    const host = this.#host
    while (host.route(host.scope()) === undefined) {
      if (host.isUnreachable()) throw clientError('OFFLINE', 'the file is not on this device')
      await nextChange(host.status)
    }
  }

  async #upload(scope: UserScope, file: FileReference, content: Content): Promise<void> {
    const host = this.#host
    const transport =
      this.#up.get(scope) ?? new FileTransport(host.platform, () => host.route(scope))
    this.#up.set(scope, transport)
    const progressed = (received: number): void => {
      this.#unsentBytes.set(file, file.size - received)
      this.#publish()
    }
    progressed(0)
    try {
      await this.#inOrder(() =>
        transport.upload({
          file,
          progressed,
          read: async (start, end) => content.slice(start, end),
        }),
      )
      // The caller would go on to write the reference as the next user.
      if (scope.state === 'ended') throw clientError('USER_CHANGED')
    } finally {
      this.#unsentBytes.delete(file)
      this.#publish()
    }
  }

  #publish(): void {
    const unsentBytes = [...this.#unsentBytes.values()].reduce((sum, bytes) => sum + bytes, 0)
    const { status } = this.#host
    status.change({ files: { ...status.state.files, unsent: this.#unsentBytes.size, unsentBytes } })
  }
}
