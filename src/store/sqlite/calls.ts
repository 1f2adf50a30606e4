import type { Row } from './driver.ts'

export type Command = readonly [sql: string, values: Row]

/** The calls of the thread that runs all writes and WAL checkpoints, so that fsync never blocks the event loop. */
export interface Writer {
  /** Runs statements in the open transaction. Any error is reported by `commit`. */
  add(commands: readonly Command[]): void
  /**
   * Runs the transaction's last statements and commits.
   * @param mark the new write count, saved to its own file afterwards. That file may lag behind, but is never ahead.
   * @returns the size of the write-ahead log
   * @throws also if the database or its log was moved or deleted
   */
  commit(commands: readonly Command[], mark?: string): number
  rollback(): void
  get(sql: string, ...values: Row): Row | undefined
  exec(sql: string): void
  /**
   * Copies the write-ahead log into the database, as far as readers allow. `TRUNCATE` also empties the log.
   * @returns false if a reader's snapshot kept a part of the log from being copied, or the log from being emptied
   */
  checkpoint(mode: 'PASSIVE' | 'TRUNCATE'): boolean
  close(): void
}

export interface WriterData {
  readonly file: string
  /** The path of the file with the count of writes. */
  readonly mark: string
  readonly settings: string
}

export type Answer =
  { readonly result: unknown } | { readonly message: string; readonly errcode: number }

export interface ReportData {
  readonly file: string
  readonly sql: string
  readonly values: Row
}
