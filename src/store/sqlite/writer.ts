import type * as fs from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { Connection, DRIVER_URL, loadDriver, type Row } from './driver.ts'
import { MUST_REOPEN, sqliteError } from './failure.ts'
import { MARK } from './files.ts'
import { DATABASE, SETTINGS } from './schema.ts'

export type Command = readonly [sql: string, values: Row]

/**
 * Runs all writes and WAL checkpoints in a worker thread, so that fsync never blocks the event loop. This class must
 * use no imports or static members. The thread receives it as source text, so that bundled builds work too.
 */
class Writer {
  readonly #connection: Connection
  readonly #fs: typeof fs
  readonly #file: string
  readonly #markFile: number
  /** The inodes of the database file and its write-ahead log at startup. A change means that a file was replaced. */
  readonly #inodes: readonly number[]
  /** The first error of the open transaction. */
  #failure: Error | undefined

  constructor(connection: Connection, files: typeof fs, paths: { file: string; mark: string }) {
    this.#connection = connection
    this.#fs = files
    this.#file = paths.file
    this.#markFile = files.openSync(paths.mark, 'r+')
    // The first read creates the log.
    connection.get('PRAGMA schema_version')
    this.#inodes = [paths.file, `${paths.file}-wal`].map((path) => files.statSync(path).ino)
  }

  /** Runs statements in the open transaction. Any error is reported by `commit`. */
  add(commands: readonly Command[]): void {
    if (this.#failure !== undefined) return
    try {
      this.#connection.begin('IMMEDIATE')
      for (const [sql, values] of commands) this.#connection.run(sql, ...values)
    } catch (error) {
      this.#failure = error as Error
    }
  }

  /**
   * Runs the transaction's last statements and commits.
   * @param mark the new write count, saved to its own file afterwards. That file may lag behind, but is never ahead.
   * @returns the size of the write-ahead log; or `database` or `log` if that file was moved or deleted
   */
  commit(commands: readonly Command[], mark?: string): number | 'database' | 'log' {
    this.add(commands)
    try {
      if (this.#failure !== undefined) throw this.#failure
      this.#connection.commit()
    } finally {
      this.rollback()
    }
    const stat = (path: string) => this.#fs.statSync(path, { throwIfNoEntry: false })
    if (stat(this.#file)?.ino !== this.#inodes[0]) return 'database'
    const log = stat(`${this.#file}-wal`)
    if (log === undefined || log.ino !== this.#inodes[1]) return 'log'
    if (mark !== undefined) this.#fs.writeSync(this.#markFile, mark, 0)
    return log.size
  }

  rollback(): void {
    this.#failure = undefined
    this.#connection.rollback()
  }

  get(sql: string, ...values: Row): Row | undefined {
    return this.#connection.get(sql, ...values)
  }

  exec(sql: string): void {
    this.#connection.database.exec(sql)
  }

  /** Copies the write-ahead log into the database, as far as readers allow. `TRUNCATE` also empties the log. */
  checkpoint(mode: 'PASSIVE' | 'TRUNCATE'): void {
    const timeoutMs = this.#connection.number('PRAGMA busy_timeout')
    try {
      this.exec(`PRAGMA busy_timeout = 0; PRAGMA wal_checkpoint(${mode})`)
    } finally {
      this.exec(`PRAGMA busy_timeout = ${timeoutMs}`)
    }
  }

  close(): void {
    this.#connection.close()
    this.#fs.closeSync(this.#markFile)
  }
}

// Compilers may have added calls of `__name` to functions.
const PROGRAM = `
const { parentPort, workerData } = require('node:worker_threads')
const __name = (named) => named
const driver = (${loadDriver.toString()})(require('node:module').createRequire(workerData.url))
const database = new driver.DatabaseSync(workerData.file)
const connection = new (${Connection.toString()})(database, workerData.settings)
const writer = new (${Writer.toString()})(connection, require('node:fs'), workerData)
parentPort.on('message', ([method, ...values]) => {
  try {
    const result = writer[method](...values)
    if (method !== 'add') parentPort.postMessage({ result })
  } catch ({ message, errcode }) {
    parentPort.postMessage({ message, errcode })
  }
  if (method === 'close') parentPort.close()
})
`

type Answer = { readonly result: unknown } | { readonly message: string; readonly errcode: number }

/** Starts the worker thread that writes to a SQLite database, and forwards calls to it. */
export class WriterThread {
  readonly #worker: Worker
  readonly #calls: ((answer: Answer) => void)[] = []
  readonly #exited: Promise<void>
  #exitReason: string | undefined

  constructor(dir: string) {
    const paths = { file: join(dir, DATABASE), mark: join(dir, MARK) }
    const workerData = { ...paths, settings: SETTINGS, url: DRIVER_URL }
    // The thread needs no flag of the process, such as a compiler.
    this.#worker = new Worker(PROGRAM, { eval: true, workerData, execArgv: [] })
    this.#worker.on('message', (answer: Answer) => {
      this.#calls.shift()?.(answer)
      if (this.#calls.length === 0) this.#worker.unref()
    })
    this.#worker.on('error', (error) => this.#fail(error.message))
    const exit = new Promise((resolve) => this.#worker.on('exit', resolve))
    this.#exited = exit.then(() => this.#fail('the thread that writes has ended'))
  }

  /** Sends statements of the open transaction. `buffers` move to the thread, and are empty here afterwards. */
  add(commands: readonly Command[], buffers: readonly ArrayBuffer[] = []): void {
    this.#worker.postMessage(['add', commands], buffers)
  }

  async call<Method extends Exclude<keyof Writer, 'add'>>(
    method: Method,
    ...values: Parameters<Writer[Method]>
  ): Promise<ReturnType<Writer[Method]>> {
    if (this.#exitReason !== undefined) throw sqliteError(this.#exitReason, MUST_REOPEN)
    this.#worker.postMessage([method, ...values])
    // The thread keeps the process alive only during a call.
    this.#worker.ref()
    const answer = await new Promise<Answer>((resolve) => this.#calls.push(resolve))
    if ('message' in answer) throw sqliteError(answer.message, answer.errcode)
    return answer.result as ReturnType<Writer[Method]>
  }

  async close(): Promise<void> {
    // After a failed checkpoint the next start reads the log. A thread that has ended has no open files.
    await Promise.allSettled([this.call('checkpoint', 'TRUNCATE'), this.call('close')])
    this.#worker.ref()
    await this.#exited
  }

  #fail(message: string): void {
    this.#exitReason ??= message
    for (const answer of this.#calls.splice(0)) answer({ message, errcode: MUST_REOPEN })
  }
}
