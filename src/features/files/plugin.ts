import type { FileReference } from '../../core/file.ts'
import type { Plugin } from '../../server/feature.ts'
import type { FileStatus } from './files.ts'
import { fileOptions } from './server/table.ts'

export type { FileReference, FileStatus }

export const files: Plugin = {
  options: fileOptions,
  open: async (context) => (await import('./server/feature.ts')).fileFeature(context),
}

declare module '../../server/feature.ts' {
  interface FeatureNode {
    /**
     * Stores a file, and returns the reference to write into an entry.
     * @throws SKERRY_FILE_TOO_LARGE, SKERRY_FILES_FULL
     * @example const picture = await node.putFile(await openAsBlob('tea.png', { type: 'image/png' }))
     */
    putFile(blob: Blob): Promise<FileReference>
    /**
     * Reads a file that the entry at `path` refers to. Waits up to 5 s for one that other nodes have.
     * @throws SKERRY_FILE_UNKNOWN, SKERRY_FILE_NOT_HERE
     * @example await writeFile('tea.png', await node.readFile('articles/tea', picture))
     */
    readFile(path: string, file: FileReference): Promise<AsyncIterable<Uint8Array>>
  }
}

declare module '../../server/health/health.ts' {
  interface NodeStatus {
    /** The pending file transfers. Absent until the node has seen a file. */
    readonly fileTransfers?: FileStatus
  }
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof fileOptions> {}
}
