import type { CancelTimer } from '../../core/env.ts'
import { covers, EVERYTHING } from '../../core/path.ts'
import { RECORD } from '../../store/records.ts'
import type { SyncContext } from '../../sync/link/context.ts'
import type { SyncExtension } from '../../sync/link/extension.ts'
import type { Link } from '../../sync/link/link.ts'
import { text } from '../../sync/protocol/fields.ts'
import type { FeatureMessage } from '../../sync/protocol/messages.ts'
import type { DurableMap } from '../../sync/protocol/records.ts'
import type { Witnesses } from './witnesses.ts'

/** Peers hear of new decisions after this delay, which grows with their number. Each message costs a peer a commit. */
const TELL_MS = 1000
const TELL_MS_PER_LINK = 10

/** The most characters that a node keeps for a peer. */
const MAX_CHARACTERS = 1000

/** Has linked nodes keep each other's last decisions, and show them at each new link. */
export class PeerWitnesses implements SyncExtension {
  readonly #context: SyncContext
  readonly #witnesses: Witnesses
  readonly #kept: DurableMap<string>
  /** The text that the peer of each open link last got. */
  readonly #told = new Map<Link, string | undefined>()
  #cancelTimer: CancelTimer | undefined
  #unwatch: (() => void) | undefined

  constructor(context: SyncContext, witnesses: Witnesses) {
    this.#context = context
    this.#witnesses = witnesses
    this.#kept = context.metadata.map(RECORD.peerDecisions, text)
  }

  start(): void {
    this.#unwatch = this.#context.store.watch(() => this.#tellSoon())
  }

  stop(): void {
    this.#unwatch?.()
    this.#cancelTimer?.()
  }

  async opened(link: Link): Promise<void> {
    const { nodeId } = link.peer!
    const decided = this.#kept.get(nodeId)
    if (decided !== undefined) link.wire.send({ kind: 'decided', decided, isOfReceiver: true })
    this.#told.set(link, undefined)
    this.#tellSoon()
  }

  async receive(link: Link, message: FeatureMessage): Promise<void> {
    if (message.kind !== 'decided') return
    const { decided, isOfReceiver } = message
    const { nodeId } = link.peer!
    const hasAllEntries = link.session!.sharing.sent.some((key) => covers(key, EVERYTHING))
    if (isOfReceiver) await this.#witnesses.hear(decided, { hasAllEntries })
    else if (decided.length <= MAX_CHARACTERS && decided !== this.#kept.get(nodeId))
      await this.#kept.save(nodeId, decided)
  }

  ended(link: Link): void {
    this.#told.delete(link)
  }

  #tellSoon(): void {
    if (this.#cancelTimer || this.#told.size === 0) return
    const delayMs = TELL_MS + TELL_MS_PER_LINK * this.#told.size
    this.#cancelTimer = this.#context.env.setTimer(delayMs, () => {
      this.#cancelTimer = undefined
      const { decided } = this.#witnesses
      for (const [link, told] of this.#told) {
        if (decided === undefined || decided === told) continue
        this.#told.set(link, decided)
        link.wire.send({ kind: 'decided', decided, isOfReceiver: false })
      }
    })
  }
}
