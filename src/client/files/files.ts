import type { FileReference } from '../../core/file.ts'
import { ON_RESET } from '../system.ts'
import type { FilesHost, Transfers } from './transfers.ts'

export interface Resettable {
  readonly [ON_RESET]?: FilesHost['onReset']
}

/** The photos and other files that entries refer to. */
export interface ClientFiles {
  /**
   * Stores a file, and returns the reference to write into an entry. In offline mode, resolves once the file is on this
   * device, and otherwise once the node has it.
   * @param options.type the media type, such as `image/jpeg`. Default: that of the Blob, or `application/octet-stream`.
   * @throws ClientError; SKERRY_FILE_UNREADABLE if its source changes, SKERRY_TRANSFER_STALLED after 30 s without
   * progress, SKERRY_USER_CHANGED if its user goes meanwhile
   * @example await client.set('checks/17', { photo: await client.files.put(input.files[0]) })
   */
  put(
    source: Blob | Uint8Array | ArrayBuffer,
    options?: { readonly type?: string | undefined },
  ): Promise<FileReference>
  /**
   * Reads a file that the entry at `path` refers to.
   * @throws ClientError; SKERRY_FILE_NOT_HERE if it has not reached the node yet, SKERRY_CLIENT_PLATFORM_LACKS in
   * React Native, whose Blobs hold no bytes
   */
  get(path: string, file: FileReference): Promise<Blob>
  /** Reads a file like `get`, and returns its bytes. */
  bytes(path: string, file: FileReference): Promise<Uint8Array<ArrayBuffer>>
  /**
   * Reads a file like `get`, and returns an address for `<img>` or a link. Free it by `URL.revokeObjectURL`. In React
   * Native it is a data URL.
   */
  url(path: string, file: FileReference): Promise<string>
}

export function clientFiles(host: FilesHost): ClientFiles & Resettable {
  let transfers: Transfers | undefined
  const loaded = async (): Promise<Transfers> => {
    if (transfers) return transfers
    const { Transfers } = await host.platform.load(() => import('./transfers.ts'), 'Transfers')
    return (transfers ??= new Transfers(host))
  }
  // Load the code while there is a network. If that fails, each call tries again.
  if (host.local) loaded().catch(() => undefined)
  return {
    [ON_RESET]: host.onReset,
    async put(source, options) {
      const copy = snapshotOf(source)
      const scope = host.scope()
      return (await loaded()).put(copy, options?.type ?? undefined, scope)
    },
    bytes: async (path, file) => (await loaded()).bytes(path, file),
    get: async (path, file) => (await loaded()).get(path, file),
    url: async (path, file) => (await loaded()).url(path, file),
  }
}

/** Copies bytes at once, since the app may reuse its buffer. Anything else is returned as it is. */
function snapshotOf(source: unknown): unknown {
  if (ArrayBuffer.isView(source))
    return new Uint8Array(source.buffer, source.byteOffset, source.byteLength).slice()
  // `instanceof` fails for a buffer of another frame, and in Jest.
  const isBuffer = Object.prototype.toString.call(source) === '[object ArrayBuffer]'
  return isBuffer ? new Uint8Array(source as ArrayBuffer).slice() : source
}
