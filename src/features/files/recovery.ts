import type { Entry } from '../../core/entry.ts'
import { filesIn } from '../../core/file.ts'
import { matches } from '../../core/path.ts'
import { serial } from '../../core/serial.ts'
import type { FileRecovery } from '../../sync/link/extension.ts'
import { isReferred } from './collection.ts'
import type { Exchange, ExchangeContext } from './exchange.ts'

/** The time without a new piece after which the wait for a promised file ends. */
const STALL_MS = 60_000

export interface FileSource {
  /** Returns the exchange with the follower; undefined if it keeps no files, or the link has ended. */
  exchange(): Exchange | undefined
  /** Resolves when the file is attached, or after a short time. */
  news(file: string): Promise<void>
}

/**
 * Fetches the files of recovered entries from the follower. A file that the follower lacks remains wanted, so a
 * recovery from another follower asks for it again.
 */
export class RecoveredFiles implements FileRecovery {
  readonly #context: ExchangeContext
  readonly #source: FileSource
  /** The files that the follower was asked for in vain, as `HASH PATH`. */
  readonly #missing = new Set<string>()
  readonly #inTurn = serial()

  constructor(context: ExchangeContext, source: FileSource) {
    this.#context = context
    this.#source = source
  }

  fetch(entries: readonly Entry[]): Promise<void> {
    return this.#inTurn(async () => {
      for (const { path, data } of entries)
        for (const file of filesIn(data)) await this.#retrieve(path, file)
    })
  }

  async finish(keys: readonly string[]): Promise<string[]> {
    const { ledger, store } = this.#context
    const paths = new Set<string>()
    for (const { kind, file, path = '' } of [...ledger.open.values()]) {
      if (kind !== 'wanted' || !keys.some((key) => matches(key, path))) continue
      if (this.#missing.has(`${file} ${path}`)) paths.add(path)
      else if ((await isReferred(store, path, file)) && !(await this.#retrieve(path, file)))
        paths.add(path)
    }
    return [...paths].sort()
  }

  /** Resolves to true once the file is here. */
  async #retrieve(path: string, file: string): Promise<boolean> {
    const { attachments, ledger } = this.#context
    const isHere = async () => (await attachments.sizeAt(path, file)) !== undefined
    if (await isHere()) return true
    await attachments.want([[path, file]], false, '')
    const wanted = ledger.open.get(ledger.nameOf({ kind: 'wanted', file, path }))
    if (wanted) await this.#source.exchange()?.inquire(wanted)
    await this.#await(path, file)
    if (await isHere()) return true
    this.#missing.add(`${file} ${path}`)
    return false
  }

  /** Waits while the follower is asked for the file, also if a search was the first to ask. */
  async #await(path: string, file: string): Promise<void> {
    const { env } = this.#context
    let [received, receivedMs] = [0, env.monotonicMs()]
    while (env.monotonicMs() - receivedMs < STALL_MS) {
      const exchange = this.#source.exchange()
      if (!exchange?.courier.expects(path, file)) return
      await this.#source.news(file)
      const bytes = exchange.arriving.get(`${file} ${path}`) ?? 0
      if (bytes !== received) [received, receivedMs] = [bytes, env.monotonicMs()]
    }
  }
}
