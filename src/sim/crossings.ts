import { compareVersions, type Entry, fingerprint } from '../core/entry.ts'
import { decodeFrame } from './frames.ts'
import { sha256 } from './env.ts'
import type { Network } from './network.ts'

/** Counts how often each version is sent over each link, by decoding the network's frames. */
export class Crossings {
  /** For each link, the number of times that each version was sent over it. */
  readonly #links = new Map<string, Map<string, number>>()
  /** The last version sent, by sender, receiver and path, and whether the receiver has sent an older one since. */
  readonly #last = new Map<string, { entry: Entry; print: string; mayRepeat?: boolean }>()

  /**
   * Starts counting the entry versions sent over the network. It decodes each frame, so links must not be encrypted.
   */
  constructor(network: Network) {
    network.tap = (from, to, frame) => this.#count(from, to, frame)
  }

  /** The highest number of times that one entry version was sent over one link, and that link's name. */
  get most(): { readonly link: string; readonly times: number } {
    let most = { link: '', times: 0 }
    for (const [link, versions] of this.#links) {
      for (const times of versions.values()) if (times > most.times) most = { link, times }
    }
    return most
  }

  /** The number of distinct entry versions sent between simulated nodes. Repeated sends count once. */
  get versions(): number {
    return new Set([...this.#links.values()].flatMap((versions) => [...versions.keys()])).size
  }

  /** The total number of versions sent, including repeats. */
  get total(): number {
    const counts = [...this.#links.values()].flatMap((versions) => [...versions.values()])
    return counts.reduce((sum, times) => sum + times, 0)
  }

  #count(from: string, to: string, frame: Uint8Array): void {
    const { message } = decodeFrame(frame)
    if (!('entries' in message)) return
    const link = [from, to].sort().join('–')
    const versions = this.#links.getOrInsert(link, new Map())
    for (const entry of message.entries) {
      const print = fingerprint(entry, sha256)
      const opposite = this.#last.get(`${to} ${from} ${entry.path}`)
      if (opposite && compareVersions(entry, opposite.entry, sha256) < 0) opposite.mayRepeat = true
      const key = `${from} ${to} ${entry.path}`
      const last = this.#last.get(key)
      this.#last.set(key, { entry, print })
      // A node answers an older version with its own once more, since the peer may have lost that.
      if (last?.print === print && last.mayRepeat) continue
      versions.set(print, (versions.get(print) ?? 0) + 1)
    }
  }
}
