import { closeSync, fdatasyncSync, openSync, readSync, writeSync } from 'node:fs'

// The sizes are those of https://sqlite.org/walformat.html.
const LOG_HEADER_BYTES = 32
const FRAME_HEADER_BYTES = 24
const INDEX_HEADER_BYTES = 48
/** Where the header of the index has the number of committed frames, counted in words of four bytes. */
const FRAMES_WORD = 4

/**
 * Syncs SQLite's write-ahead log after each commit. SQLite would call `fsync`, which also saves the time of the change,
 * and so commits the journal of ext4 each time. `fdatasync` writes half as much.
 *
 * With `synchronous = NORMAL`, SQLite still syncs a new log's header and directory, and both files of a checkpoint.
 */
export class Log {
  readonly #database: string
  readonly #frameBytes: number
  /** SQLite has no lock on the log, so closing this descriptor drops none. */
  readonly #log: number
  /** Opened after a failed sync, and never closed: POSIX would drop SQLite's locks on that file. */
  #index: number | undefined
  #hasFailed = false

  constructor(database: string, pageBytes: number) {
    this.#database = database
    this.#frameBytes = FRAME_HEADER_BYTES + pageBytes
    this.#log = openSync(`${database}-wal`, 'r+')
  }

  /** Makes the last commit durable. If this throws, call `dropFailedCommit` before any other use of the database. */
  sync(): void {
    this.#hasFailed = true
    fdatasyncSync(this.#log)
    this.#hasFailed = false
  }

  /**
   * Takes back the last commit if its sync failed. Linux does not write such pages again, so a power cut would end the
   * log there, and lose all later commits too.
   */
  dropFailedCommit(): void {
    if (!this.#hasFailed) return
    this.#index ??= openSync(`${this.#database}-shm`, 'r+')
    const header = new Uint32Array(INDEX_HEADER_BYTES / 4)
    readSync(this.#index, header, 0, INDEX_HEADER_BYTES, 0)
    // Only its last frame marks a transaction as committed. The next one overwrites the others.
    const lastFrame = LOG_HEADER_BYTES + (header[FRAMES_WORD]! - 1) * this.#frameBytes
    writeSync(this.#log, Buffer.alloc(FRAME_HEADER_BYTES), 0, FRAME_HEADER_BYTES, lastFrame)
    // SQLite rebuilds an index without a header from the log, as it does after the crash of a writer.
    writeSync(this.#index, Buffer.alloc(INDEX_HEADER_BYTES), 0, INDEX_HEADER_BYTES, 0)
    this.#hasFailed = false
  }

  close(): void {
    closeSync(this.#log)
  }
}
