/** A queue in which callers take turns. The items of one caller stay in their order. */
export class FairQueue<Item extends { readonly caller: string }> {
  size = 0
  /** The items of each caller. The caller whose turn is next comes first. */
  #lines = new Map<string, Item[]>()

  push(item: Item): void {
    const line = this.#lines.get(item.caller)
    if (line === undefined) this.#lines.set(item.caller, [item])
    else line.push(item)
    this.size++
  }

  /** Removes up to `most` items: the first of each caller, then the second of each, and so on. */
  take(most = Infinity): Item[] {
    const taken: Item[] = []
    let round = 0
    let open = [...this.#lines.values()]
    for (; open.length > 0 && taken.length + open.length <= most; round++) {
      for (const line of open) taken.push(line[round]!)
      open = open.filter(({ length }) => length > round + 1)
    }
    // Trim each queue once, since `shift` copies a long array. Callers that the last round skips are served first next
    // time.
    const served = open.splice(0, most - taken.length)
    for (const line of served) taken.push(line[round]!)
    this.#lines = new Map()
    for (const line of open) this.#lines.set(line[0]!.caller, line.slice(round))
    for (const line of served)
      if (line.length > round + 1) this.#lines.set(line[0]!.caller, line.slice(round + 1))
    this.size -= taken.length
    return taken
  }

  /** Puts back an item that has had a turn and needs another: ahead of its caller's items, behind other callers. */
  resume(item: Item): void {
    const line = this.#lines.get(item.caller) ?? []
    this.#lines.delete(item.caller)
    this.#lines.set(item.caller, [item, ...line])
    this.size++
  }

  /** Puts taken items back at the front, in the given order. */
  putBack(items: readonly Item[]): void {
    const later = this.#lines
    this.#lines = new Map()
    for (const item of items) this.push(item)
    for (const [caller, line] of later)
      this.#lines.set(caller, this.#lines.get(caller)?.concat(line) ?? line)
  }
}
