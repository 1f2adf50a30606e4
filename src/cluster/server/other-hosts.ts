import { skerryError } from '../../core/errors.ts'
import type { Prober } from '../health/prober.ts'
import { type Member, probeUrl } from '../member.ts'
import { hostsRegistry, type RemoteOptions } from '../registry/remote.ts'

export interface OtherHostsParts extends Omit<RemoteOptions, 'url'> {
  readonly id: string
  readonly prober: Prober
}

const PROBE_MS = 5_000

/**
 * Keeps two former keepers from both hosting their copy of the registry, which would run each job twice. A node listens
 * before it asks, so of two that start, at least one finds the other.
 */
export class OtherHosts {
  readonly #parts: OtherHostsParts
  /** A host counts until it answers otherwise, so that its restart lets no other one in. */
  readonly #ids = new Set<string>()

  constructor(parts: OtherHostsParts) {
    this.#parts = parts
  }

  /** @throws SKERRY_OPTION_INVALID if another member hosts the registry, or is about to */
  async assertNone(members: readonly Member[]): Promise<void> {
    const others = members.filter(({ id }) => id !== this.#parts.id)
    await Promise.all(others.map((member) => this.#ask(member)))
    const [host] = this.#ids
    if (host === undefined) return
    const why =
      `the member '${host}' hosts this cluster's registry too, so jobs would run twice; ` +
      'give all nodes but one its address, or restart this node if that member is gone'
    throw skerryError('OPTION_INVALID', 'registry', '', why)
  }

  async #ask(member: Member): Promise<void> {
    const url = probeUrl(member)
    // A member may be any program, and only a node may get this node's credentials.
    if ((await this.#parts.prober.probe(url, PROBE_MS)).node !== member.id) return
    const isHost = await hostsRegistry({ ...this.#parts, url: new URL(url).origin })
    if (isHost) this.#ids.add(member.id)
    if (isHost === false) this.#ids.delete(member.id)
  }
}
