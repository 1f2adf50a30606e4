import type { Entry } from '../../../core/entry.ts'
import type { Env } from '../../../core/env.ts'
import { sleep } from '../../../core/sleep.ts'
import type { Store, Writer } from '../../../store/store.ts'

const POLL_MS = 250

/** The time for which a recovery waits for the files of one more entry. */
const STALL_MS = 60_000

/** What a recovery needs of the node's files. */
export interface RecoveryFiles {
  /** Resolves to false if the node lacks a file that this entry refers to. */
  hasFiles(entry: Entry): Promise<boolean>
  /** Lets a writer supply those of the files that the entry at `path` lacks, as if it had added their references. */
  claimFiles(writer: Writer, path: string, hashes: readonly string[]): Promise<void>
  /** Lists the hashes of files that entries lack, and whose references this writer has added. */
  listAwaitedFiles(writer: Writer, limit: number): Promise<string[]>
}

export interface UploadParts {
  readonly store: Store
  readonly env: Env
  readonly files: () => RecoveryFiles | undefined
}

/** A recovered entry whose files its device has yet to send. */
export interface Upload {
  readonly path: string
  readonly user: string
  mayArrive(): boolean
}

/** Waits while files arrive, and resolves to the uploads that are still missing. */
export async function awaitUploads(
  { store, env, files }: UploadParts,
  uploads: readonly Upload[],
): Promise<Upload[]> {
  const missing = new Set(uploads)
  for (let stalledMs = 0; ;) {
    for (const upload of missing) {
      const entry = await store.read(upload.path)
      if (entry && (await files()?.hasFiles(entry)) === false) continue
      missing.delete(upload)
      stalledMs = 0
    }
    const left = [...missing]
    if (stalledMs >= STALL_MS || !left.some((upload) => upload.mayArrive())) return left
    // Each round reads all missing entries, so pause for longer when there are many.
    const pauseMs = POLL_MS + left.length
    await sleep(env, pauseMs)
    stalledMs += pauseMs
  }
}
