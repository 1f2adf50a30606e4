import * as Y from 'yjs'
import { matches } from '../../core/path.ts'
import type { Entry } from '../entry.ts'
import { ClientError, type Refusal } from '../error.ts'
import type { RefusedWrite } from '../writes.ts'
import { documentError } from './error.ts'
import { type Chunk, decode } from './format.ts'
import type { ProviderHost } from './host.ts'
import { onlyDeletesFormats } from './updates.ts'

type Source = Pick<Entry, 'path' | 'data' | 'pending'> & { readonly error?: Refusal }

export type StoredChunk = Chunk & { readonly path: string; readonly isConfirmed: boolean }

/** The chunks of a document that the node or the outbox holds. Applies each to the Y.Doc when it first shows. */
export class StoredChunks {
  /** True if the Y.Doc may hold changes that no chunk has. The writer clears it when it compares the two. */
  mayLack = false
  readonly #host: ProviderHost
  /** Entries by path, and refused writes by timestamp. Those without a chunk are unreadable. */
  #known = new Map<string | bigint, Source & { chunk: Chunk | undefined }>()
  #entries: readonly Entry[] | undefined
  #refused: readonly RefusedWrite[] | undefined
  #hadAny = false

  constructor(host: ProviderHost) {
    this.#host = host
  }

  /** The readable chunks, oldest first, which is the order that Yjs applies fastest. */
  get all(): StoredChunk[] {
    return [...this.#known.values()].flatMap(({ chunk, path, pending }) =>
      chunk ? { ...chunk, path, isConfirmed: !pending } : [],
    )
  }

  get isEmpty(): boolean {
    return this.#known.size === 0
  }

  /** True if all entries are gone. That may be a deletion whose marker is still on its way. */
  get hasVanished(): boolean {
    return this.#hadAny && this.isEmpty
  }

  get isDamaged(): boolean {
    return [...this.#known.values()].some(({ chunk }) => !chunk)
  }

  /** @param origin the origin of the Yjs transaction */
  take(entries: readonly Entry[], refused: readonly RefusedWrite[], origin: object): void {
    if (entries === this.#entries && refused === this.#refused) return
    this.#entries = entries
    this.#refused = refused
    const [before, errors] = [this.#known, [] as ClientError[]]
    const applyAll = (): void => {
      this.#known = new Map()
      for (const [key, source] of this.#sourcesOf(entries, refused)) {
        const old = before.get(key)
        before.delete(key)
        const isKnown = old && (source.error || old.data === source.data)
        const chunk = isKnown ? old.chunk : this.#apply(decode(source.data))
        this.#known.set(key, { ...source, chunk })
        if (isKnown) continue
        if (old?.chunk && (!chunk || chunk.n < old.chunk.n)) this.mayLack = true
        if (source.error) errors.push(new ClientError(source.error))
        else if (!chunk) errors.push(documentError('DOCUMENT_DAMAGED', source.path))
      }
      if (before.size > 0) this.mayLack = true
      this.#hadAny ||= !this.isEmpty
    }
    // Yjs removes duplicate formatting in a transaction of its own, which must not make a reader write.
    const markCleanup = (transaction: Y.Transaction): void => {
      if (transaction.origin !== null || !onlyDeletesFormats(transaction)) return
      transaction.origin = origin
      this.mayLack = true
    }
    const { doc } = this.#host
    doc.on('afterTransaction', markCleanup)
    try {
      Y.transact(doc, applyAll, origin, false)
    } finally {
      doc.off('afterTransaction', markCleanup)
    }
    errors.forEach(this.#host.report)
  }

  /** A list hides a refused overwrite, which may be the only copy of an edit. Held writes are another user's. */
  #sourcesOf(entries: readonly Entry[], refused: readonly RefusedWrite[]) {
    const listed = entries.filter((entry) => !entry.refused)
    listed.sort((a, b) => Number(a.created - b.created))
    const sources = new Map<string | bigint, Source>(listed.map((entry) => [entry.path, entry]))
    for (const { write, error, held } of refused) {
      if (held || write.kind !== 'set' || !matches(`${this.#host.path}/*`, write.path)) continue
      sources.set(write.stamp, { path: write.path, data: write.data, pending: true, error })
    }
    return sources
  }

  /** Returns the chunk, unless Yjs can't read it. */
  #apply(chunk: Chunk | undefined): Chunk | undefined {
    try {
      if (chunk) Y.applyUpdateV2(this.#host.doc, chunk.update)
      return chunk
    } catch {
      return undefined
    }
  }
}
