import type { Feature, Hello, ProgressReport, WithheldReport } from '../protocol/messages.ts'
import type { RepairProgress } from '../repair/repairs.ts'
import type { SessionLink } from './session-link.ts'
import type { WithheldFromPeer } from '../tombstones/withheld-counts.ts'

/** Fraction of a repair between two progress messages. */
const PROGRESS_STEP = 0.01

/** Smaller repairs end too soon to report progress. */
const MIN_REPORTED_ENTRIES = 1000

/** Exchanges repair progress and withheld counts with a peer that supports them, for the status. */
export class ProgressReports {
  readonly #link: SessionLink
  readonly #peer: Hello
  readonly #keys: readonly string[]
  #reported: WithheldFromPeer = { count: 0, named: [] }
  #reportedDone = 0
  #unaccepted: WithheldFromPeer = { count: 0, named: [] }
  #progress: RepairProgress | undefined

  /** @param keys the shared keys */
  constructor(link: SessionLink, peer: Hello, keys: readonly string[]) {
    this.#link = link
    this.#peer = peer
    this.#keys = keys
  }

  /** This node's versions that the peer withholds. */
  get unaccepted(): WithheldFromPeer {
    return this.#unaccepted
  }

  /** Progress of the repair driven by the peer. */
  get progress(): RepairProgress | undefined {
    return this.#progress
  }

  /** Reports the peer's versions withheld here, if they changed. */
  async sendWithheld(): Promise<void> {
    const { withheldCounts } = this.#link
    await withheldCounts.refresh()
    const { nodeId: peer } = this.#peer
    const now = withheldCounts.of(peer)
    if (isSame(now, this.#reported)) return
    this.#reported = now
    this.#link.withheld({ type: 'withheld', peer, count: now.count })
    if (this.#peerSupports('withheld')) this.#link.send({ kind: 'withheld', ...now })
  }

  /** Sends the progress of a long repair. */
  sendProgress({ key, done, total }: RepairProgress): void {
    if (total < MIN_REPORTED_ENTRIES || !this.#peerSupports('progress')) return
    if (Math.abs(done - this.#reportedDone) < total * PROGRESS_STEP) return
    this.#reportedDone = done
    this.#link.send({ kind: 'progress', key: this.#keys.indexOf(key), done, total })
  }

  receiveWithheld({ count, named }: WithheldReport): void {
    this.#unaccepted = { count, named }
    this.#link.withheld({ type: 'unaccepted', peer: this.#peer.nodeId, count })
  }

  receiveProgress({ done, total }: ProgressReport, key: string): void {
    this.#progress = { key, done, total }
  }

  /** Resets the progress when a key's repair ends. */
  repaired(key: string): void {
    this.#reportedDone = 0
    if (this.#progress?.key === key) this.#progress = undefined
  }

  #peerSupports(feature: Feature): boolean {
    return this.#peer.features?.includes(feature) === true
  }
}

function isSame(a: WithheldFromPeer, b: WithheldFromPeer): boolean {
  return a.count === b.count && a.named.every((path, i) => path === b.named[i])
}
