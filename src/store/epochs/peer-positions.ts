import { pack, readCount, readText, readTuple, unpack } from '../../core/codec.ts'
import { Patterns } from '../../core/patterns.ts'
import type { Engine, EngineOp } from '../engine.ts'
import { acknowledgementKey, checkpointKey, KIND, peerAndKey, recordsAt } from '../layout.ts'
import { HIGH_WATERMARK } from '../replication.ts'
import type { Acknowledgement, AckRange, Checkpoint, Position } from '../replication.ts'

interface LedgerGroup {
  readonly epoch: string
  keep(op: EngineOp): void
  kept(prefix: string): string[]
  afterwards(action: () => void): void
}

/** Tracks how far this node has merged each peer's changes, and how far each peer has acknowledged this node's. */
export class PeerPositions {
  readonly #checkpoints = new Map<string, Position>()
  readonly #acknowledged = new Map<string, Acknowledgement>()
  /** The changes acknowledged by peers since startup, by peer and path pattern. Saved a few seconds later. */
  readonly #recentAcks = new Map<string, AckRange>()
  /** Indexes the keys of both acknowledgement maps by path, since a leader may have 500 followers. */
  #byPath = new Patterns<{ readonly pattern: string; readonly ledgerKey: string }>()
  readonly #indexed = new Set<string>()
  /** The sequence number up to which local changes count as replicated, even without a peer's acknowledgement. */
  #floor: number

  constructor(floor: number) {
    this.#floor = floor
  }

  static async load(engine: Pick<Engine, 'scan'>, floor: number): Promise<PeerPositions> {
    const ledger = new PeerPositions(floor)
    for (const [key, value] of await recordsAt(engine, KIND.checkpoint)) {
      ledger.#checkpoints.set(key, unpackPosition(value))
    }
    for (const [key, value] of await recordsAt(engine, KIND.acknowledgement)) {
      ledger.#setAcknowledged(key, unpackAcknowledgement(key, value))
    }
    return ledger
  }

  /** Adopts a checkpoint or acknowledgement that another server has committed. */
  follow(key: string, value: Uint8Array | undefined): void {
    if (value === undefined)
      for (const kept of [this.#checkpoints, this.#acknowledged]) kept.delete(key)
    else if (key[0] === KIND.checkpoint) this.#checkpoints.set(key, unpackPosition(value))
    else this.#setAcknowledged(key, unpackAcknowledgement(key, value))
  }

  clear(): void {
    for (const kept of [this.#checkpoints, this.#acknowledged, this.#recentAcks, this.#indexed])
      kept.clear()
    this.#byPath = new Patterns()
  }

  checkpoint(peer: string, key: string): Position | undefined {
    return this.#checkpoints.get(checkpointKey(peer, key))
  }

  acknowledged(peer: string, key: string): Acknowledgement | undefined {
    return this.#acknowledged.get(acknowledgementKey(peer, key))
  }

  /** True if any peer has ever acknowledged the path's change with sequence number `seq`. */
  wasAcknowledged(path: string, seq: number): boolean {
    if (seq <= this.#floor) return true
    return this.#byPath.matching(path).some(({ ledgerKey }) => {
      const recent = this.#recentAcks.get(ledgerKey)
      if (recent !== undefined && seq > recent.after && seq <= recent.upTo) return true
      return seq <= (this.#acknowledged.get(ledgerKey)?.ever ?? 0)
    })
  }

  /** Records a peer's acknowledgement in memory, before it is saved. */
  hear(range: AckRange): void {
    const ledgerKey = acknowledgementKey(range.peer, range.key)
    const before = this.#recentAcks.get(ledgerKey)
    // A range that does not touch the previous one replaces it. The previous one was saved when its link ended.
    const apart = before === undefined || range.after > before.upTo
    const after = apart ? range.after : Math.min(range.after, before.after)
    const upTo = apart ? range.upTo : Math.max(range.upTo, before.upTo)
    this.#recentAcks.set(ledgerKey, { ...range, after, upTo })
    this.#index(ledgerKey, range.key)
  }

  raiseFloor(seq: number): void {
    this.#floor = seq
  }

  /** Adds positions in peers' change feeds to a commit. Skips those that local data loss has made void. */
  keepCheckpoints(group: LedgerGroup, checkpoints: readonly Checkpoint[]): void {
    for (const { peer, key, position, ownEpoch } of checkpoints) {
      if (ownEpoch !== group.epoch) continue
      const ledgerKey = checkpointKey(peer, key)
      group.keep({ key: ledgerKey, value: pack([position.epoch, position.run, position.seq]) })
      group.afterwards(() => this.#checkpoints.set(ledgerKey, position))
    }
  }

  keepAcknowledgements(group: LedgerGroup, acknowledgements: readonly Acknowledgement[]): void {
    for (const ack of acknowledgements) {
      const { peer, key, epoch, seq, ever, ownEpoch } = this.#withHighestEver(ack)
      const ledgerKey = acknowledgementKey(peer, key)
      group.keep({ key: ledgerKey, value: pack([epoch, seq, ever, ownEpoch]) })
      group.afterwards(() => this.#setAcknowledged(ledgerKey, this.#withHighestEver(ack)))
    }
  }

  #setAcknowledged(ledgerKey: string, ack: Acknowledgement): void {
    this.#acknowledged.set(ledgerKey, ack)
    this.#index(ledgerKey, ack.key)
  }

  #index(ledgerKey: string, pattern: string): void {
    if (!this.#indexed.has(ledgerKey)) this.#byPath.add({ pattern, ledgerKey })
    this.#indexed.add(ledgerKey)
  }

  /** Returns the acknowledgement with `ever` raised to the highest sequence number that this peer has acknowledged. */
  #withHighestEver(ack: Acknowledgement): Acknowledgement {
    const before = this.#acknowledged.get(acknowledgementKey(ack.peer, ack.key))
    return { ...ack, ever: Math.max(ack.seq, ack.ever, before?.ever ?? 0) }
  }

  /** Drops the positions in peers' change feeds, in a commit that gives this store a new epoch. */
  endEpoch(group: LedgerGroup, floor: number): void {
    const keys = [...this.#checkpoints.keys(), ...group.kept(KIND.checkpoint)]
    for (const key of keys.filter(endsWithEpoch)) group.keep({ key })
    group.afterwards(() => {
      this.raiseFloor(floor)
      this.clearCheckpoints()
    })
  }

  clearCheckpoints(): void {
    for (const key of this.#checkpoints.keys())
      if (endsWithEpoch(key)) this.#checkpoints.delete(key)
  }
}

/** True if a new epoch drops the checkpoint at `key`. Only the furthest position seen in a peer's feed is kept. */
export function endsWithEpoch(key: string): boolean {
  return peerAndKey(key)[1] !== HIGH_WATERMARK
}

function unpackAcknowledgement(ledgerKey: string, bytes: Uint8Array): Acknowledgement {
  const [peer, key] = peerAndKey(ledgerKey)
  const [epoch, seq, ever, own] = readTuple(unpack(bytes), 'acknowledgement')
  return {
    peer,
    key,
    epoch: readText(epoch, 'epoch'),
    seq: readCount(seq, 'sequence'),
    ever: readCount(ever, 'sequence'),
    // Older data lacks this field.
    ownEpoch: own === undefined ? '' : readText(own, 'epoch'),
  }
}

function unpackPosition(bytes: Uint8Array): Position {
  const [epoch, run, seq] = readTuple(unpack(bytes), 'position')
  return {
    epoch: readText(epoch, 'epoch'),
    run: readText(run, 'run'),
    seq: readCount(seq, 'sequence'),
  }
}
