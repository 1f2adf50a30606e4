import * as Y from 'yjs'
import { matches } from '../../core/path.ts'
import { decode } from './format.ts'
import type { ProviderHost } from './host.ts'
import type { Writer } from './writer.ts'

/** Recovers the edits whose entry somebody else has deleted or overwritten. Only the sync state has them. */
export class OverruledEdits {
  readonly #host: ProviderHost
  readonly #writer: Writer
  /** The timestamps of the overruled writes that were passed to the writer. */
  readonly #taken = new Set<bigint>()
  readonly #undismissed = new Set<string>()

  constructor(host: ProviderHost, writer: Writer) {
    this.#host = host
    this.#writer = writer
  }

  /** Applies the edits, and has them saved in a new entry. */
  take(origin: object): void {
    const { client, doc, path } = this.#host
    for (const { write } of client.sync.state.overruled) {
      if (this.#taken.has(write.stamp) || !matches(`${path}/*`, write.path)) continue
      const chunk = decode(write.data)
      if (!chunk) continue
      this.#taken.add(write.stamp)
      this.#undismissed.add(write.path)
      this.#writer.abandonEntry()
      this.#writer.add(chunk.update)
      Y.applyUpdateV2(doc, chunk.update, origin)
    }
  }

  /** Call it only when the writer has saved everything. */
  dismiss(): void {
    const { client, isCurrent, report } = this.#host
    // A pending write at one of the paths could be overruled just now, and be dismissed unseen.
    if (!isCurrent() || client.sync.state.pending > 0) return
    for (const path of this.#undismissed) client.sync.dismiss(path, 'overruled').catch(report)
    this.#undismissed.clear()
  }
}
