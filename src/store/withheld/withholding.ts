import { compareVersions, type Entry, type Hash } from '../../core/entry.ts'
import { wholeStamp } from '../../core/members/entries.ts'
import type { EngineOp } from '../engine.ts'
import { nameInKey, withheldKey } from '../layout.ts'
import type { MergeSource, Withheld } from '../store.ts'
import { withheldOp } from './withheld.ts'

export interface WithholdingContext {
  readonly hash: Hash
  /** The stored version that is withheld at the path, if any. */
  withheld(path: string): Withheld | undefined
  /** The number of withheld versions, if known. */
  readonly withheldCount?: number
}

/** The versions that one commit withholds because they may undo a delete. Only the newest per path is kept. */
export class Withholding {
  readonly #context: WithholdingContext
  readonly #horizon: (path: string) => bigint
  readonly #withheld: Withheld[] = []

  /** @param horizon the highest timestamp that a garbage-collected tombstone of the path may have had */
  constructor(context: WithholdingContext, horizon: (path: string) => bigint) {
    this.#context = context
    this.#horizon = horizon
  }

  /** Number of versions withheld in this commit. Setting a lower number rolls back the latest. */
  get size(): number {
    return this.#withheld.length
  }

  set size(size: number) {
    this.#withheld.length = size
  }

  /** Decides whether a version may predate a collected delete, and so is withheld or deleted again. */
  judge(
    entry: Entry,
    held: Entry | undefined,
    source: MergeSource,
  ): 'withheld' | 'deleted' | undefined {
    const { peer, doubted, deleted, repair } = source
    const context = this.#context
    const kept = context.withheld(entry.path)
    const waits = kept !== undefined && !this.#supersedes(held, kept.entry)
    const order = waits ? compareVersions(entry, kept.entry, context.hash) : 0
    // A peer answers an older delete with the same version again. That counts only after a new write here.
    const isRepeated = kept?.peer === peer && (held === undefined || held.data === null)
    if (waits && order <= 0 && (repair === true || isRepeated)) return 'withheld'
    // An older delete may have come after the newer one was forgotten.
    const older = held?.data === null && wholeStamp(held) < wholeStamp(entry)
    if ((held !== undefined && !older) || entry.data === null) return undefined
    // The peer with the withheld version accepts newer ones unchecked, so those are suspect too.
    const passedOn = order > 0 && kept!.peer === peer && entry.origin !== peer
    const isDeleted = !passedOn && deleted?.has(entry.path) === true
    if (!passedOn && !isDeleted && doubted?.has(entry.path) !== true) return undefined
    if (wholeStamp(entry) > this.#horizon(entry.path)) return undefined
    if (isDeleted) return 'deleted'
    this.#withheld.push({ entry, peer })
    return 'withheld'
  }

  /**
   * The storage operations that add withheld versions, and remove superseded versions.
   * @param records the records changed in this commit, by path
   */
  ops(records: ReadonlyMap<string, { readonly entry: Entry }>): EngineOp[] {
    const ops: EngineOp[] = []
    if (this.#withheld.length === 0 && this.#context.withheldCount === 0) return ops
    const newest = new Map<string, Withheld>()
    for (const withheld of this.#withheld) {
      const { path } = withheld.entry
      const other = newest.get(path) ?? this.#context.withheld(path)
      const older = other && compareVersions(withheld.entry, other.entry, this.#context.hash) < 0
      if (older || this.#supersedes(records.get(path)?.entry, withheld.entry)) continue
      newest.set(path, withheld)
    }
    for (const withheld of newest.values()) ops.push(withheldOp(withheld))
    for (const [path, { entry }] of records) {
      const kept = this.#context.withheld(path)
      if (kept === undefined || !this.#supersedes(entry, kept.entry)) continue
      ops.push({ key: withheldKey(path) })
    }
    return ops
  }

  /** The change in the number of withheld versions. */
  more(records: ReadonlyMap<string, { readonly entry: Entry }>): number {
    let more = 0
    for (const { value, key } of this.ops(records)) {
      if (value === undefined) more--
      else if (this.#context.withheld(nameInKey(key)) === undefined) more++
    }
    return more
  }

  /** True if the stored version is at least as new as the withheld version. */
  #supersedes(held: Entry | undefined, withheld: Entry): boolean {
    return held !== undefined && compareVersions(held, withheld, this.#context.hash) >= 0
  }
}
