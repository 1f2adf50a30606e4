import { skerryError } from '../../core/errors.ts'
import { listed } from '../../core/fleet/format.ts'
import type { ProgressCall, ProgressReply } from '../peers/progress-call.ts'
import { askPeers, type CopyHost, ProgressCopy } from './progress-copy.ts'
import { parseName } from './runs.ts'
import { namesWithProgress, progressKeys } from './unread.ts'

/** This member's copies of the progress of all shared consumers, whether it runs them or not. */
export class ProgressCopies {
  readonly #host: CopyHost
  readonly #open = new Map<string, ProgressCopy>()

  constructor(host: CopyHost) {
    this.#host = host
  }

  has(name: string): boolean {
    return this.#host.records.latest(progressKeys(name).copy) !== undefined
  }

  open(name: string): ProgressCopy {
    return this.#open.getOrInsertComputed(name, () => new ProgressCopy(this.#host, name))
  }

  /**
   * Counts this member's copy of a new run as full if that of an earlier run is. The disk is then older than the run,
   * and has lost none of its keys. Otherwise a reset would stop the consumer until all members are up.
   */
  async inherit(stored: string): Promise<void> {
    const { records } = this.#host
    const { name, run } = parseName(stored)
    if (run === undefined || stored === name || this.has(stored)) return
    const hasFullCopy = [...(await namesWithProgress(records))].some((other) => {
      const earlier = parseName(other)
      const isEarlier = earlier.name === name && (earlier.run ?? run) < run
      return isEarlier && records.get(progressKeys(other).copy) === 'full'
    })
    if (hasFullCopy) await this.open(stored).progress.setCopyState('full')
  }

  close(name: string): void {
    this.#open.get(name)?.close()
    this.#open.delete(name)
  }

  /** Spares the copy of a handler that awaits the close, since it has yet to save its batch. */
  closeAll(): void {
    for (const copy of this.#open.values()) if (!copy.user) copy.close()
  }

  answer(call: ProgressCall): Promise<ProgressReply> {
    const { name, position } = call
    const isKept = position !== undefined || this.#open.has(name) || this.has(name)
    return (isKept ? this.open(name) : new ProgressCopy(this.#host, name)).answer(call)
  }

  /** True if the other members have enough full copies to do without this one. */
  async isReplicated(name: string): Promise<boolean> {
    if (!this.has(name)) return false
    const { replies } = await askPeers(this.#host, { name })
    return 2 * replies.filter(({ copy }) => copy === 'full').length > this.#host.peers.size
  }

  /**
   * Deletes the copies on all other members. Resolves to false if the name is not known to be shared.
   * @throws SKERRY_EVENTS_CONSUMER_NOT_FORGOTTEN
   */
  async forgetOnPeers(name: string): Promise<boolean> {
    const refusal = (why: string) =>
      skerryError('EVENTS_CONSUMER_NOT_FORGOTTEN', parseName(name).name, why)
    const { replies, silent } = await askPeers(this.#host, { name })
    if (!this.has(name) && replies.every(({ copy }) => copy === undefined)) return false
    const running = replies.filter(({ runs }) => runs?.isShared).map(({ peer }) => peer.id)
    if (running.length > 0) throw refusal(`it still runs on ${listed(running)}`)
    if (!this.#host.peers.isComplete) throw refusal('the other members are not known yet')
    if (silent.length > 0) throw refusal(`${listed(silent)} did not answer`)
    for (;;) {
      const { replies: left, silent: failed } = await askPeers(this.#host, { name, forget: true })
      if (failed.length > 0) throw refusal(`${listed(failed)} did not confirm the deletion`)
      if (left.every(({ copy }) => copy === undefined)) return true
    }
  }
}
