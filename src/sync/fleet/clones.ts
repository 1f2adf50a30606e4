import type { Env } from '../../core/env.ts'

/** A refused clone redials at least every 30 s, so after this silence it is gone. */
const REFUSED_FOR_MS = 120_000

/** Limit on the refused processes listed for one node id. */
const MAX_HOLDERS = 10

/** A process that claims a node id. */
export interface CloneHolder {
  /** The process's remote or dialed address; undefined if unknown. */
  readonly address: string | undefined
  /** True for the admitted process; the others are refused. */
  readonly linked: boolean
}

/** A node id under which several processes run, as from a copied data directory. */
export interface CloneStatus {
  readonly peer: string
  readonly holders: readonly CloneHolder[]
}

interface RefusedProcess {
  readonly address: string | undefined
  readonly atMs: number
}

/** The identity that a process presents on a link. */
export interface Claim {
  readonly peer: string
  /** The run, which tells two processes with one id apart. */
  readonly run: string
  readonly address: string | undefined
}

/** Tracks node ids claimed by several processes at once. One process is linked, and the others are refused. */
export class Clones {
  readonly #env: Env
  /** Refused processes by node id and run. */
  readonly #refused = new Map<string, Map<string, RefusedProcess>>()

  constructor(env: Env) {
    this.#env = env
  }

  /** Records a refused process; true if it is the first recent one with that id. */
  refuse({ peer, run, address }: Claim): boolean {
    const known = this.#refusedAs(peer)
    const isFirst = known.size === 0
    if (known.size < MAX_HOLDERS || known.has(run)) {
      known.set(run, { address, atMs: this.#env.monotonicMs() })
    }
    this.#refused.set(peer, known)
    return isFirst
  }

  /** Clears an earlier refusal of a process that is now admitted. */
  admit({ peer, run }: Claim): void {
    this.#refused.get(peer)?.delete(run)
  }

  /** @param linked the admitted processes */
  status(linked: readonly Claim[]): CloneStatus[] {
    return [...this.#refused.keys()].flatMap((peer) => {
      const others = [...this.#refusedAs(peer).values()]
      const first = linked.find((claim) => claim.peer === peer)
      if (others.length === 0) {
        this.#refused.delete(peer)
        return []
      }
      const holders = others.map(({ address }) => ({ address, linked: false }))
      return {
        peer,
        holders: first ? [{ address: first.address, linked: true }, ...holders] : holders,
      }
    })
  }

  /** The recently refused processes with a node id. */
  #refusedAs(peer: string): Map<string, RefusedProcess> {
    const refused = this.#refused.get(peer) ?? new Map<string, RefusedProcess>()
    for (const [run, { atMs }] of refused) {
      if (this.#env.monotonicMs() - atMs >= REFUSED_FOR_MS) refused.delete(run)
    }
    return refused
  }
}
