import { join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import { SQLITE_WRITER } from '#programs'
import type { Answer, Command, Writer } from './calls.ts'
import { MUST_REOPEN, sqliteError } from './failure.ts'
import { MARK } from './files.ts'
import { DATABASE, SETTINGS } from './schema.ts'
import { startThread } from './thread.ts'

/** Starts the worker thread that writes to a SQLite database, and forwards calls to it. */
export class WriterThread {
  readonly #worker: Worker
  readonly #calls: ((answer: Answer) => void)[] = []
  readonly #exited: Promise<void>
  #exitReason: string | undefined

  constructor(dir: string) {
    const paths = { file: join(dir, DATABASE), mark: join(dir, MARK) }
    this.#worker = startThread(SQLITE_WRITER, { ...paths, settings: SETTINGS })
    this.#worker.on('message', (answer: Answer) => {
      this.#calls.shift()?.(answer)
      if (this.#calls.length === 0) this.#worker.unref()
    })
    this.#worker.on('error', (error: Error) => this.#fail(error.message))
    const exit = new Promise((resolve) => this.#worker.on('exit', resolve))
    this.#exited = exit.then(() => this.#fail('the thread that writes has ended'))
  }

  /** Sends statements of the open transaction. `buffers` move to the thread, and are empty here afterwards. */
  add(commands: readonly Command[], buffers: readonly ArrayBuffer[] = []): void {
    this.#worker.postMessage(['add', commands], buffers)
  }

  call<Method extends Exclude<keyof Writer, 'add'>>(
    method: Method,
    ...values: Parameters<Writer[Method]>
  ): Promise<ReturnType<Writer[Method]>> {
    return new Promise((resolve, reject) => {
      if (this.#exitReason !== undefined) throw sqliteError(this.#exitReason, MUST_REOPEN)
      this.#worker.postMessage([method, ...values])
      // The thread keeps the process alive only during a call.
      this.#worker.ref()
      this.#calls.push((answer) => {
        if ('message' in answer) reject(sqliteError(answer.message, answer.errcode))
        else resolve(answer.result as ReturnType<Writer[Method]>)
      })
    })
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
