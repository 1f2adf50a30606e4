import { FILE_HASH, type FileReference, passiveType, SVG } from '../../core/file.ts'
import { serial } from '../../core/serial.ts'
import { clientError } from '../error.ts'
import type { Platform } from '../platform.ts'
import { nextChange, NO_FILES, type SyncStatus } from '../status.ts'
import { toBase64 } from './base64.ts'
import { bytesOf, FileTransport, referenceTo, type Route } from './transport.ts'

/** The files of the signed-in user on this device. */
export interface LocalFiles {
  put(file: FileReference, blob: Blob): Promise<void>
  get(file: FileReference): Promise<Blob | undefined>
}

export interface FilesHost {
  readonly platform: Platform
  readonly status: SyncStatus
  readonly route: Route
  isUnreachable(): boolean
  /** Returns undefined without offline mode. */
  local(): Promise<LocalFiles> | undefined
}

/** Does what `client.files` is asked. Loaded on demand. */
export class Transfers {
  readonly #host: FilesHost
  readonly #up: FileTransport
  readonly #down: FileTransport
  readonly #inOrder = serial()
  readonly #unsentBytes = new Map<FileReference, number>()

  constructor(host: FilesHost) {
    this.#host = host
    this.#up = new FileTransport(host.platform, host.route)
    this.#down = new FileTransport(host.platform, host.route)
  }

  async put(blob: Blob): Promise<FileReference> {
    if (!(blob instanceof Blob)) throw clientError('VALUE_INVALID', 'a file must be a Blob')
    const file = await referenceTo(blob)
    const local = await this.#host.local()
    await (local ? local.put(file, blob) : this.#upload(file, blob))
    return file
  }

  async get(path: string, file: FileReference): Promise<Blob> {
    if (typeof path !== 'string' || !FILE_HASH.test(file?.$file))
      throw clientError(
        'CLIENT_OPTION_INVALID',
        'file',
        'pass the path of an entry, and a reference in it',
      )
    const local = await this.#host.local()
    const kept = await local?.get(file)
    // A device says at once that it is offline, rather than wait for a connection.
    if (local && !kept) await this.#assertOnline()
    return kept ?? this.#down.download(path, file, true)
  }

  async url(path: string, file: FileReference): Promise<string> {
    const blob = await this.get(path, file)
    // An object URL has the origin of the page, where an opened SVG would run its scripts. A data URL has none.
    if (blob.type === SVG) return `data:${SVG};base64,${await toBase64(blob)}`
    const type = await passiveType(blob.type, (bytes) => bytesOf(blob.slice(0, bytes)))
    return URL.createObjectURL(new Blob([blob], { type }))
  }

  async #assertOnline(): Promise<void> {
    const host = this.#host
    while (host.route() === undefined) {
      if (host.isUnreachable()) throw clientError('OFFLINE', 'the file is not on this device')
      await nextChange(host.status)
    }
  }

  async #upload(file: FileReference, blob: Blob): Promise<void> {
    const progressed = (received: number): void => {
      this.#unsentBytes.set(file, file.size - received)
      this.#publish()
    }
    progressed(0)
    try {
      await this.#inOrder(() =>
        this.#up.upload({ file, progressed, read: async (start, end) => blob.slice(start, end) }),
      )
    } finally {
      this.#unsentBytes.delete(file)
      this.#publish()
    }
  }

  #publish(): void {
    const unsentBytes = [...this.#unsentBytes.values()].reduce((sum, bytes) => sum + bytes, 0)
    this.#host.status.change({
      files: { ...NO_FILES, unsent: this.#unsentBytes.size, unsentBytes },
    })
  }
}
