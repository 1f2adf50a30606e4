import { skerryError } from '../../core/errors.ts'
import type { SyncEvent } from '../event.ts'
import type { Link } from '../link/link.ts'
import type { Unsettled } from '../link/unsettled.ts'
import { PING_INTERVAL_MS } from '../link/wire.ts'
import type { Hello } from '../protocol/messages.ts'
import type { Claim, Clones } from './clones.ts'

/** An old link has this long to show that its peer is still there, before a newcomer takes its place. */
const PROBE_MS = 2_000

interface AdmissionParts {
  readonly nodeId: string
  /** Admitted links by peer id. */
  readonly admitted: Map<string, Link>
  readonly unsettled: Unsettled
  readonly clones: Clones
  readonly tell: (event: SyncEvent) => void
  /** False once the link has ended. */
  readonly isUp: (link: Link) => boolean
  /** The address that this node dialed; undefined if the peer opened the link. */
  readonly url: (link: Link) => string | undefined
  /** Called when a peer's link is admitted. */
  readonly begin: (nodeId: string) => void
}

/** Keeps one link with each peer: decides which one stays if there are several. */
export class Admission {
  readonly #parts: AdmissionParts

  constructor(parts: AdmissionParts) {
    this.#parts = parts
  }

  /**
   * Refuses a second dialed link to a peer with two addresses, while the first is alive.
   * @throws SKERRY_LINK_REPLACED if the peer has another link already
   */
  assertFirst(link: Link): void {
    const { nodeId, run } = link.peer!
    const old = this.#parts.admitted.get(nodeId)
    if (!link.dialed || old?.dialed !== true || old.peer?.run !== run) return
    if (old.silentMs < PING_INTERVAL_MS + PROBE_MS) throw skerryError('LINK_REPLACED', nodeId)
  }

  /** Admits a link and closes the peer's previous one, or throws if that one stays. */
  async takePlace(link: Link, hello: Hello): Promise<void> {
    for (;;) {
      // Wait for the old link's merges before the new one compares or resumes: changes from a peer are never streamed
      // back to it.
      await this.#parts.unsettled.of(hello.nodeId)
      const old = this.#parts.admitted.get(hello.nodeId)
      if (old === undefined) {
        if (this.#parts.unsettled.has(hello.nodeId)) continue
        break
      }
      if (old.peer?.run !== hello.run && (await old.probe(PROBE_MS))) {
        this.#refuseClone(old, link)
        throw skerryError('NODE_CLONED', hello.nodeId, this.claimOf(old).address)
      }
      if (this.#keepsOld(old, link, hello)) throw skerryError('LINK_REPLACED', hello.nodeId)
      old.close(skerryError('LINK_REPLACED', hello.nodeId))
    }
    if (!this.#parts.isUp(link)) throw skerryError('LINK_CLOSED', 'it ended while it was let in')
    this.#parts.admitted.set(hello.nodeId, link)
    this.#parts.clones.admit(this.claimOf(link))
    this.#parts.begin(hello.nodeId)
  }

  /** Two nodes that dial each other keep the link that the lower id opened; both decide alike. */
  #keepsOld(old: Link, link: Link, hello: Hello): boolean {
    if (old.peer?.run !== hello.run || old.dialed === link.dialed) return false
    const mineIsLower = this.#parts.nodeId < hello.nodeId
    return old.dialed === mineIsLower
  }

  /** Records a refused clone. It keeps dialing, so it is reported only once. */
  #refuseClone(old: Link, link: Link): void {
    const claims = [old, link].map((each) => this.claimOf(each))
    if (!this.#parts.clones.refuse(claims[1]!)) return
    const addresses = claims.flatMap(({ address }) => address ?? [])
    this.#parts.tell({ type: 'cloned', peer: claims[0]!.peer, addresses })
  }

  /** The node at the other end of a link that has introduced itself, and its address. */
  claimOf(link: Link): Claim {
    const { nodeId: peer, run } = link.peer!
    return { peer, run, address: this.#parts.url(link) ?? link.remoteAddress }
  }
}
