import { NODE_ID } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import type { SyncContext } from '../link/context.ts'
import type { Dialer } from '../link/dialer.ts'
import type { Link } from '../link/link.ts'
import type { Relocation, RelocationAnswer } from '../protocol/messages.ts'
import { httpUrl } from '../../core/address.ts'
import { LeaderAddresses } from './addresses.ts'
import { Announcement, type RelocationStatus } from './announcement.ts'
import { type LeaderTrust, refusalOf } from './refusal.ts'

const MAX_LEADER_ADDRESSES = 16

/** The addresses at which a node looks for its leader. */
export interface LeaderStatus {
  readonly addresses: readonly string[]
  /** The new address that the leader has announced, if any. */
  readonly told: string | undefined
}

/** Handles leader address changes: reconnects when this node's leader moves, and announces this node's moves. */
export class Leadership {
  /** The dialer and the addresses of this node's leader; undefined without a leader. */
  leader: { readonly dialer: Dialer; readonly addresses: LeaderAddresses } | undefined
  readonly #context: SyncContext
  readonly #trust: LeaderTrust
  readonly #announcement: Announcement
  /** The timestamp of the leader's last address change that this node refused. Prevents duplicate reports. */
  #refusedTimestamp: Relocation['stamp'] | undefined

  constructor(context: SyncContext, trust: LeaderTrust) {
    this.#context = context
    this.#trust = trust
    this.#announcement = new Announcement(context)
  }

  /** Registers the dialer that connects to this node's leader. `dialer.urls` must be the configured addresses. */
  follow(dialer: Dialer): void {
    this.leader = { dialer, addresses: new LeaderAddresses(this.#context.store, dialer.urls) }
  }

  get status(): { leader: LeaderStatus | undefined; relocation: RelocationStatus | undefined } {
    const { urls: addresses, announced: told } = this.leader?.addresses ?? {}
    const leader = addresses && { addresses, told }
    return { leader, relocation: this.#announcement.status(this.#context.known.all) }
  }

  /**
   * Announces this node's new address to current and future followers, which then try it first.
   * @param node the leader's id at that address; by default this node's
   * @throws SKERRY_OPTION_INVALID for an invalid address or id
   */
  async announce(url: string, node = this.#context.store.nodeId): Promise<void> {
    assertAddress('movesTo', url)
    if (!NODE_ID.test(node)) {
      throw skerryError('OPTION_INVALID', 'node', node, 'use 1 to 64 of A-Z a-z 0-9 _ . -')
    }
    await this.#context.metadata.load()
    await this.#publish(url, node)
  }

  async withdraw(): Promise<void> {
    await this.#context.metadata.load()
    if (this.#announcement.current?.url === undefined) return
    await this.#publish(undefined, this.#context.store.nodeId)
  }

  /**
   * Sets and stores the addresses at which this node dials its leader, in the order to try them.
   * @throws SKERRY_LEADER_MISSING if this node has no leader
   * @throws SKERRY_OPTION_INVALID for an invalid address
   */
  async readdress(urls: readonly string[]): Promise<void> {
    if (this.leader === undefined) throw skerryError('LEADER_MISSING')
    if (urls.length === 0 || urls.length > MAX_LEADER_ADDRESSES) {
      const why = `use 1 to ${MAX_LEADER_ADDRESSES} addresses`
      throw skerryError('OPTION_INVALID', 'addresses', urls.length, why)
    }
    for (const url of urls) assertAddress('addresses', url)
    const { dialer, addresses } = this.leader
    await addresses.name(urls)
    dialer.readdress(addresses.urls)
  }

  /**
   * Checks that the node reached at the leader's URL has the expected id.
   * @throws SKERRY_LEADER_UNEXPECTED
   */
  assertExpected({ url, leads }: Dialer, nodeId: string): void {
    const expected = leads ? this.leader?.addresses.nodeAt(url) : undefined
    if (expected === undefined || expected === nodeId) return
    throw skerryError('LEADER_UNEXPECTED', url, nodeId, expected)
  }

  receive(link: Link, message: Relocation | RelocationAnswer): Promise<void> {
    return message.kind === 'relocation'
      ? this.#follow(link, message)
      : this.#recordAnswer(link, message)
  }

  async #publish(url: string | undefined, node: string): Promise<void> {
    await this.#announcement.announce(url, node)
    for (const link of this.#context.admitted.values()) this.sendAnnouncement(link)
  }

  sendAnnouncement(link: Link): void {
    const { current } = this.#announcement
    const { known } = this.#context
    if (current === undefined || !link.open) return
    if (known.get(link.peer!.nodeId)?.follows === true) link.wire.send(current)
  }

  async #follow(link: Link, message: Relocation): Promise<void> {
    const peer = link.peer!.nodeId
    if (!link.leads || this.leader === undefined) {
      throw skerryError('RELOCATION_REFUSED', `'${peer}' does not lead this node`)
    }
    const { dialer, addresses } = this.leader
    if (dialer.link !== link) return
    const { stamp, url } = message
    const why = refusalOf(url, dialer.url, addresses.named, this.#trust)
    const error = why === undefined ? undefined : skerryError('RELOCATION_REFUSED', why)
    const refusal = error && `${error.code}: ${error.message}`
    if (stamp !== this.#refusedTimestamp && addresses.isNew(message)) {
      if (refusal === undefined) {
        await addresses.take(message, dialer.url)
        dialer.readdress(addresses.urls)
      } else this.#refusedTimestamp = stamp
      this.#context.emit({ type: 'relocation', peer, url, refusal })
    }
    link.wire.send({ kind: 'relocation-answer', stamp, refusal })
  }

  async #recordAnswer(link: Link, answer: RelocationAnswer): Promise<void> {
    const peer = link.peer!.nodeId
    if (!(await this.#announcement.note(peer, answer))) return
    const { url } = this.#announcement.current!
    this.#context.emit({ type: 'relocation-known', peer, url, refusal: answer.refusal })
  }
}

function assertAddress(name: string, url: string): void {
  if (httpUrl(url) !== undefined) return
  const why = 'use http(s)://host:port, ws(s)://host:port or host:port'
  throw skerryError('OPTION_INVALID', name, url, why)
}
