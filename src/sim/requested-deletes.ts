/**
 * Tracks the deletes that clients and operators have requested, so that a checker can flag any
 * other delete.
 */
export class RequestedDeletes {
  /** Counts of requested deletes not yet committed, by node and path. */
  readonly #deletes = new Map<string, Map<string, number>>()
  /**
   * The paths at which an operator has accepted or discarded a suspect version. That may delete the entry, so deletes
   * of these paths need no client request.
   */
  readonly #decided = new Set<string>()

  /** Records a client's request to delete a path. */
  delete(node: string, path: string): void {
    const deletes = this.#deletes.getOrInsert(node, new Map())
    deletes.set(path, (deletes.get(path) ?? 0) + 1)
  }

  /**
   * Records that an operator has accepted or discarded a suspect version of the path. Its deletes then count as
   * requested.
   */
  decided(path: string): void {
    this.#decided.add(path)
  }

  /** Marks a requested delete as committed. Returns false if nobody requested it. */
  done(node: string, path: string): boolean {
    if (this.#decided.has(path)) return true
    const deletes = this.#deletes.get(node)
    const count = deletes?.get(path)
    if (count === undefined) return false
    if (count === 1) deletes!.delete(path)
    else deletes!.set(path, count - 1)
    return true
  }

  /** Discards the uncommitted delete requests of a node. Called when the node's process ends. */
  ended(node: string): void {
    this.#deletes.delete(node)
  }
}
