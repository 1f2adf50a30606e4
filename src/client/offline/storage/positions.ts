import { MAX_POSITIONS, type NodePosition } from '../../../core/protocol/recovery.ts'

/**
 * The positions of a lone node from which a device's entries stem. There are several only until the next connection,
 * if its tabs have last heard from different runs.
 */
export class Positions {
  /** The position of this tab's last connection. */
  current: NodePosition | undefined
  /** True if the runs have changed since the last save. That needs a save even if no entry has changed. */
  isUnsaved = false
  readonly #newest = new Map<string, NodePosition>()
  /** The positions that this tab has checked with a node. The storage and other tabs may still have them. */
  readonly #checked = new Map<string, number>()

  get all(): NodePosition[] {
    return [...this.#newest.values()].slice(-MAX_POSITIONS)
  }

  /** Adds the positions that were saved with entries or acknowledgements. */
  adopt(positions: readonly NodePosition[] = []): void {
    for (const position of positions)
      if (position.seq > (this.#checked.get(position.run) ?? -1)) this.#raise(position)
  }

  /** Moves on to the position of the connected node, and forgets those that were checked with it. */
  advance(current: NodePosition | undefined, checked: readonly NodePosition[] = []): void {
    this.isUnsaved ||=
      checked.some(({ run }) => run !== current?.run) ||
      (!!current && !this.#newest.has(current.run))
    for (const { run, seq } of checked) {
      this.#checked.set(run, seq)
      if (seq >= (this.#newest.get(run)?.seq ?? 0)) this.#newest.delete(run)
    }
    this.current = current
    if (current) this.#raise(current)
  }

  #raise(position: NodePosition): void {
    const { run, seq } = position
    if (seq >= (this.#newest.get(run)?.seq ?? 0)) this.#newest.set(run, position)
  }
}
