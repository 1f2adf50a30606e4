import { type Entry, sizeOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import { returnedMistake } from '../../core/mistakes/returned.ts'
import { MAX_BATCH_WRITES } from '../../core/protocol/requests.ts'
import type { Reads } from '../../core/reads.ts'
import type { ValueReads } from '../reads/value-reads.ts'
import { requestOf, type ValueWrite } from '../writes/value-requests.ts'
import type { WriteRequest } from '../writes/writing.ts'
import type { FunctionScope } from './function-scope.ts'
import type { MemoryShare } from './memory.ts'
import { RoundedNumbers } from './rounded.ts'
import { MAX_TRANSACTION_MS } from './turns.ts'

/** The memory of a parsed entry beyond its text, in characters. */
const ENTRY_OVERHEAD = 64

interface RunParts {
  readonly env: Env
  readonly scope: FunctionScope
  readonly memory: MemoryShare
  readonly source: ValueReads
  /** Waits for the turn of a read, and adds it to the read set. */
  readonly trackRead: (pattern: string, options?: object) => Promise<void>
}

/** One run of an application's function. It bounds what the function reads and returns, and ends its reads with it. */
export class FunctionRun {
  hasEnded = false
  /** True if the function has to start again, in its turn for memory. */
  lacksRoom = false
  readonly #parts: RunParts
  readonly #rounded = new RoundedNumbers()
  #openReads = 0
  #openLists = 0
  #waitedMs = 0
  #waitingSinceMs: number | undefined
  #failure: { readonly error: unknown } | undefined

  constructor(parts: RunParts) {
    this.#parts = parts
  }

  /** The time for which the function has waited behind the lists of others. */
  get waitedMs(): number {
    const nowMs = this.#parts.env.monotonicMs()
    return this.#waitedMs + nowMs - (this.#waitingSinceMs ?? nowMs)
  }

  /**
   * Runs the function, and converts the writes that it returns.
   * @param maxCharacters limits the size of all those writes
   * @throws what the function throws, SKERRY_CALL_MISTAKEN, and the errors of a malformed batch
   */
  async decide(work: (read: Reads) => unknown, maxCharacters = Infinity): Promise<WriteRequest[]> {
    if (this.hasEnded) throw new Error('the transaction has ended')
    let returned: unknown
    try {
      returned = await this.#parts.scope.enter(this, () => work(this.#createReads()))
    } catch (error) {
      this.#failure ??= { error }
    }
    if (this.hasEnded) throw new Error('the transaction has ended')
    this.end()
    const mistake = returnedMistake(returned, this.#openReads)
    if (this.#failure) throw this.#failure.error
    refuseMistake(mistake)
    return this.#convert(returned as ValueWrite[], maxCharacters)
  }

  /** Throws an error at the function. The run fails with the first such error, even if the function catches it. */
  fail(error: unknown): never {
    this.#failure ??= { error }
    // The function may have left out an `await`, and the error has reached its caller anyway.
    this.#parts.env.containRejection?.(error)
    throw error
  }

  end(): void {
    this.hasEnded = true
    this.#parts.scope.leave(this)
  }

  #createReads(): Reads {
    const source = this.#parts.source.observed({
      beforeParse: (entries) => this.#holdEntries(entries),
      parsed: (entry, value) => this.#rounded.note(entry, value),
    })
    return {
      get: (path) => this.#read(path, undefined, () => source.get(path)),
      list: (glob, options) =>
        this.#read(glob, options, () => this.#list(() => source.list(glob, options))),
      count: (glob, options) => this.#read(glob, options, () => source.count(glob, options)),
    }
  }

  /** A read that outlives its function never settles, so no code goes on that would decide too late. */
  #read<T>(pattern: string, options: object | undefined, read: () => Promise<T>): Promise<T> {
    const { scope, trackRead, env } = this.#parts
    return new Promise((resolve, reject: (error: Error) => void) => {
      if (this.hasEnded) return
      this.#openReads++
      const settle = (finish: () => void) => {
        if (this.hasEnded) return
        this.#openReads--
        finish()
      }
      const reading = scope.outside(async () => {
        await trackRead(pattern, options)
        this.#assertRunning()
        return read()
      })
      reading.then(
        (found) => settle(() => resolve(found)),
        (error: Error) =>
          settle(() => {
            // The function may be awaiting another read, and a caller's argument must not end the process.
            env.containRejection?.(error)
            reject(error)
          }),
      )
    })
  }

  async #list<T>(list: () => Promise<T>): Promise<T> {
    const { env, memory } = this.#parts
    // A wait behind the function's own lists is its own slowness.
    const isFirst = this.#openLists++ === 0
    if (isFirst) this.#waitingSinceMs = env.monotonicMs()
    const release = await memory.beginList()
    if (isFirst) {
      this.#waitedMs = this.waitedMs
      this.#waitingSinceMs = undefined
    }
    // A `beforeRead` hook that hangs must not stop the lists of all functions for good.
    const cancel = env.setTimer(MAX_TRANSACTION_MS, release)
    try {
      this.#assertRunning()
      return await list()
    } finally {
      this.#openLists--
      cancel()
      release()
    }
  }

  #assertRunning(): void {
    if (this.hasEnded) throw new Error('the function has ended')
    if (this.lacksRoom) throw this.#failure!.error
  }

  #holdEntries(entries: readonly Entry[]): void {
    this.#assertRunning()
    this.#hold(entries.reduce((sum, entry) => sum + sizeOf(entry) + ENTRY_OVERHEAD, 0))
  }

  #hold(characters: number): void {
    if (this.#parts.memory.hold(characters)) return
    this.lacksRoom = true
    this.fail(skerryError('FUNCTIONS_BUSY'))
  }

  /** Counts each write as it is printed, since a list of references to one value takes no memory before. */
  #convert(writes: readonly ValueWrite[], maxCharacters: number): WriteRequest[] {
    if (writes.length > MAX_BATCH_WRITES) throw skerryError('BATCH_TOO_LARGE', MAX_BATCH_WRITES)
    let characters = 0
    return writes.map((write, item) => {
      const request = requestOf(write, item)
      if (request.op === 'delete') return this.#rounded.restore(request, undefined)
      characters += request.data.length
      if (characters > maxCharacters)
        refuseMistake(`the writes of the action have more than ${maxCharacters} characters of data`)
      this.#hold(request.data.length)
      return this.#rounded.restore(request, (write as { data: unknown }).data)
    })
  }
}
