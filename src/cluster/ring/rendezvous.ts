import { avalanche, murmur3 } from './hash.ts'
import { NodeRing } from './ring.ts'
import type { RingMember } from './ring.ts'

/**
 * Rendezvous hashing (Thaler and Ravishankar, 1996), weighted by the logarithmic method
 * (Schindelhauer and Schomaker, 2005). The node with the highest score for a key owns it, so a
 * change moves keys only to or from the changed node. A lookup scores every node, so use it for up
 * to about a hundred.
 */
export class RendezvousRing extends NodeRing {
  #rendezvous: Rendezvous | undefined

  getNode(key: string): string | undefined {
    return (this.#rendezvous ??= new Rendezvous(this.members)).winner(murmur3(key))?.id
  }

  protected candidates(key: string): Iterable<RingMember> {
    return (this.#rendezvous ??= new Rendezvous(this.members)).ranking(murmur3(key))
  }

  protected reset(): void {
    this.#rendezvous = undefined
  }
}

export class Rendezvous {
  readonly #members: readonly RingMember[]
  readonly #seeds: Uint32Array
  readonly #weights: Float64Array

  constructor(members: readonly RingMember[]) {
    this.#members = members.filter((member) => member.available)
    this.#seeds = Uint32Array.from(this.#members, ({ id }) => avalanche(murmur3(id)))
    this.#weights = Float64Array.from(this.#members, ({ weight }) => weight)
  }

  /** The member with the highest score. The smaller id wins a tie. */
  winner(hash: number): RingMember | undefined {
    let best = -1
    let [bestScore, bestDraw, bestWeight] = [-1, -1, -1]
    for (let at = 0; at < this.#seeds.length; at++) {
      const draw = this.#draw(hash, at)
      const weight = this.#weights[at]!
      // Skips the costly logarithm where possible: the score grows with both draw and weight.
      if (draw <= bestDraw && weight <= bestWeight) continue
      const score = scoreOf(draw, weight)
      if (score <= bestScore) continue
      best = at
      bestScore = score
      bestDraw = draw
      bestWeight = weight
    }
    return this.#members[best]
  }

  ranking(hash: number): RingMember[] {
    return this.#members
      .map((member, at) => ({ member, score: scoreOf(this.#draw(hash, at), member.weight) }))
      .sort((a, b) => b.score - a.score)
      .map(({ member }) => member)
  }

  #draw(hash: number, at: number): number {
    return avalanche(Math.imul(hash, 0x9e3779b1) ^ this.#seeds[at]!)
  }
}

function scoreOf(draw: number, weight: number): number {
  // Maps the draw into the open interval (0, 1), so that the logarithm is finite and negative.
  return -weight / Math.log((draw + 0.5) / 0x1_0000_0000)
}
