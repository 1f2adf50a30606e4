import { avalanche, murmur3 } from './hash.ts'
import { NodeRing } from './ring.ts'
import type { RingMember } from './ring.ts'

/** Size of the Maglev lookup table. It must be a prime, and above 100 times the number of nodes. */
const TABLE_SIZE = 65_537

/**
 * Maglev hashing (Eisenbud et al., NSDI 2016; weights as in Envoy). Nodes take turns filling a
 * table, each along its own permutation. Shares are even to about 1 %, and a lookup is one table
 * read. In return, a membership change also moves a few keys between remaining nodes.
 */
export class MaglevRing extends NodeRing {
  #table: { members: readonly RingMember[]; owners: Int32Array } | undefined

  getNode(key: string): string | undefined {
    const { members, owners } = (this.#table ??= this.#build())
    return members[owners[murmur3(key) % TABLE_SIZE]!]?.id
  }

  protected *candidates(key: string): Iterable<RingMember> {
    const { members, owners } = (this.#table ??= this.#build())
    const start = murmur3(key) % TABLE_SIZE
    const seen = new Set<number>()
    for (let step = 0; step < TABLE_SIZE && seen.size < members.length; step++) {
      const owner = owners[(start + step) % TABLE_SIZE]!
      if (seen.has(owner)) continue
      seen.add(owner)
      yield members[owner]!
    }
  }

  protected reset(): void {
    this.#table = undefined
  }

  #build(): { members: readonly RingMember[]; owners: Int32Array } {
    const members = this.members.filter((member) => member.available)
    const owners = new Int32Array(TABLE_SIZE).fill(-1)
    const heaviest = Math.max(...members.map((member) => member.weight))
    const walks = members.map(({ id, weight }) => new Walk(id, weight / heaviest))
    let free = members.length === 0 ? 0 : TABLE_SIZE
    for (let turn = 1; free > 0; turn++) {
      for (let owner = 0; owner < walks.length && free > 0; owner++) {
        const walk = walks[owner]!
        if (walk.taken >= turn * walk.share) continue
        owners[walk.next(owners)] = owner
        free--
      }
    }
    return { members, owners }
  }
}

/** A node's preference list: a permutation of all table positions. */
class Walk {
  readonly share: number
  taken = 0
  readonly #skip: number
  #at: number

  constructor(id: string, share: number) {
    const hash = murmur3(id)
    this.share = share
    this.#at = hash % TABLE_SIZE
    this.#skip = (avalanche(hash ^ 0x9e3779b9) % (TABLE_SIZE - 1)) + 1
  }

  next(owners: Int32Array): number {
    while (owners[this.#at] !== -1) this.#at = (this.#at + this.#skip) % TABLE_SIZE
    this.taken++
    return this.#at
  }
}
