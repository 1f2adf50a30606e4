import type { FileReference } from '../../core/file.ts'
import type { FilesHost, Transfers } from './transfers.ts'

/** The photos and other files that entries refer to. */
export interface ClientFiles {
  /**
   * Stores a file, and returns the reference to write into an entry. In offline mode, resolves once the file is on this
   * device, and otherwise once the node has it.
   * @throws ClientError; SKERRY_FILE_UNREADABLE if its source changes, SKERRY_TRANSFER_STALLED after 30 s without progress
   * @example await client.set('checks/17', { photo: await client.files.put(input.files[0]) })
   */
  put(blob: Blob): Promise<FileReference>
  /**
   * Reads a file that the entry at `path` refers to.
   * @throws ClientError; SKERRY_FILE_NOT_HERE if it has not reached the node yet
   */
  get(path: string, file: FileReference): Promise<Blob>
  /** Reads a file like `get`, and returns an address for `<img>` or a link. Free it by `URL.revokeObjectURL`. */
  url(path: string, file: FileReference): Promise<string>
}

export function clientFiles(host: FilesHost, isOffline: boolean): ClientFiles {
  let transfers: Transfers | undefined
  const loaded = async (): Promise<Transfers> => {
    if (transfers) return transfers
    const { Transfers } = await host.platform.load(() => import('./transfers.ts'), 'Transfers')
    return (transfers ??= new Transfers(host))
  }
  // Load the code while there is a network. If that fails, each call tries again.
  if (isOffline) loaded().catch(() => undefined)
  return {
    put: async (blob) => (await loaded()).put(blob),
    get: async (path, file) => (await loaded()).get(path, file),
    url: async (path, file) => (await loaded()).url(path, file),
  }
}
