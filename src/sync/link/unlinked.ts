/** Callbacks waiting for the link with a node to end. */
export class UnlinkedWaiters {
  #waiting: { readonly nodeId: string; readonly callback: () => void }[] = []

  add(nodeId: string, callback: () => void): void {
    this.#waiting.push({ nodeId, callback })
  }

  /** Runs and removes the callbacks for a node. */
  call(nodeId: string): void {
    const due = this.#waiting.filter((waiting) => waiting.nodeId === nodeId)
    this.#waiting = this.#waiting.filter((waiting) => waiting.nodeId !== nodeId)
    for (const { callback } of due) callback()
  }
}
