import { pack, readCount, readStamp, readTuple, unpack } from '../../core/codec.ts'
import { matches } from '../../core/path.ts'
import type { Engine, EngineOp } from '../engine.ts'
import { horizonKey, KIND, nameInKey, recordsAt } from '../layout.ts'
import type { Horizon } from '../store.ts'

/** Tracks the horizon of each replicated path or glob: the point up to which its tombstones have been purged. */
export class Horizons {
  readonly #horizons = new Map<string, Horizon>()
  #list: readonly Horizon[] | undefined

  static async load(engine: Pick<Engine, 'scan'>): Promise<Horizons> {
    const horizons = new Horizons()
    const records = await recordsAt(engine, KIND.horizon)
    horizons.set(records.map(([key, value]) => unpackHorizon(nameInKey(key), value)))
    return horizons
  }

  /** All garbage-collection horizons. The array is reused until a horizon rises. */
  list(): readonly Horizon[] {
    return (this.#list ??= [...this.#horizons.values()])
  }

  /** Returns an upper bound on the timestamp of any purged tombstone of the path; 0 if none was purged. */
  at(path: string): bigint {
    let highest = 0n
    for (const { key, stamp } of this.#horizons.values()) {
      if (stamp > highest && matches(key, path)) highest = stamp
    }
    return highest
  }

  /** Returns the tombstone purge position of `key` after a purge up to `stamp` and `seq`; undefined if unchanged. */
  raised(key: string, stamp: bigint, seq: number): Horizon | undefined {
    const known = this.#horizons.get(key)
    if (known === undefined) return { key, stamp, seq }
    if (stamp <= known.stamp && seq <= known.seq) return undefined
    return { key, stamp: stamp > known.stamp ? stamp : known.stamp, seq: Math.max(seq, known.seq) }
  }

  /** Updates the in-memory garbage-collection horizons after their commit. */
  set(horizons: readonly Horizon[]): void {
    if (horizons.length > 0) this.#list = undefined
    for (const { key, stamp, seq } of horizons) {
      this.#horizons.set(key, this.raised(key, stamp, seq) ?? this.#horizons.get(key)!)
    }
  }
}

export function horizonOp({ key, stamp, seq }: Horizon): EngineOp {
  return { key: horizonKey(key), value: pack([stamp, seq]) }
}

export function unpackHorizon(key: string, value: Uint8Array): Horizon {
  const [stamp, seq] = readTuple(unpack(value), 'horizon')
  return { key, stamp: readStamp(stamp, 'stamp'), seq: readCount(seq, 'sequence') }
}
