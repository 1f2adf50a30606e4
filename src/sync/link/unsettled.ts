import type { Link } from './link.ts'

/** Merges of ended links that still run, by peer. */
export class Unsettled {
  readonly #merging = new Map<string, Promise<void>>()

  has(nodeId: string): boolean {
    return this.#merging.has(nodeId)
  }

  /** Resolves once the peer's current merges have finished or failed. */
  async of(nodeId: string): Promise<void> {
    await this.#merging.get(nodeId)
  }

  add(nodeId: string, link: Link): void {
    const before = this.#merging.get(nodeId)
    const settled = Promise.all([before, link.settled()]).then(() => {
      if (this.#merging.get(nodeId) === settled) this.#merging.delete(nodeId)
    })
    this.#merging.set(nodeId, settled)
  }
}
