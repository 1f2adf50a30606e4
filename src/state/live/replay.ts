import type { Frame } from './subscription.ts'

/** The most patches that a view keeps for reconnecting subscribers. */
const MAX_PATCHES = 1000

/** Limit on the total length of the patches buffered for reconnecting subscribers. */
const MAX_CHARACTERS = 1024 * 1024

/** The latest consecutive patches of a view, for replay to subscribers that reconnect. */
export class ReplayBuffer {
  /** The patches, oldest first, each with the version that it applies to. */
  #patches: { previous: string; patch: Frame }[] = []
  #characters = 0

  /**
   * Buffers a patch for reconnecting subscribers. Evicts the oldest patches if the buffer is full.
   * @param snapshotCharacters the size of a full snapshot. It caps the buffer, as a longer replay would be slower.
   */
  add(previous: string, patch: Frame, snapshotCharacters: number): void {
    this.#patches.push({ previous, patch })
    this.#characters += patch.text.length
    const most = Math.min(snapshotCharacters, MAX_CHARACTERS)
    while (this.#patches.length > MAX_PATCHES || this.#characters > most) {
      this.#characters -= this.#patches.shift()!.patch.text.length
    }
  }

  /** Drops all patches. Called after a change that was sent as a snapshot, since no patch bridges that change. */
  clear(): void {
    this.#patches = []
    this.#characters = 0
  }

  /**
   * Returns the patches that bring a subscriber's copy from `version` up to date.
   * @returns undefined if the version is unknown or too old, or if the patches are longer than a snapshot
   */
  since(version: string, snapshotCharacters: number): Frame[] | undefined {
    const patches: Frame[] = []
    let characters = 0
    for (let at = this.#patches.length - 1; at >= 0; at--) {
      const { previous, patch } = this.#patches[at]!
      characters += patch.text.length
      if (characters > snapshotCharacters) return undefined
      patches.push(patch)
      if (previous === version) return patches.reverse()
    }
    return undefined
  }
}
