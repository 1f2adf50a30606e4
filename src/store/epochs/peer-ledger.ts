import { pack, readCount, readText, readTuple, unpack } from '../../core/codec.ts'
import { matches } from '../../core/path.ts'
import type { Engine, EngineOp } from '../engine.ts'
import { acknowledgementKey, checkpointKey, peerAndKey, prefixRange } from '../layout.ts'
import {
  type Acknowledgement,
  type Checkpoint,
  type AckRange,
  type Position,
  HIGH_WATERMARK,
} from '../store.ts'

interface LedgerGroup {
  readonly epoch: string
  keep(op: EngineOp): void
  afterwards(action: () => void): void
}

/** Checkpoints and acknowledgements of all peers, in memory. */
export class PeerLedger {
  readonly #checkpoints = new Map<string, Position>()
  readonly #acknowledged = new Map<string, Acknowledgement>()
  /** Acknowledgements of this run, by peer and key. They are saved only every few seconds. */
  readonly #recentAcks = new Map<string, AckRange>()
  /** Changes up to here count as acknowledged. */
  #floor: number
  #checkedScope: string | undefined

  constructor(floor: number) {
    this.#floor = floor
  }

  /** @param floor changes up to here count as acknowledged */
  static async load(engine: Pick<Engine, 'scan'>, floor: number): Promise<PeerLedger> {
    const ledger = new PeerLedger(floor)
    for await (const chunk of engine.scan(prefixRange('c'))) {
      for (const [key, value] of chunk) ledger.#checkpoints.set(key, unpackPosition(value))
    }
    for await (const chunk of engine.scan(prefixRange('k'))) {
      for (const [key, value] of chunk) {
        ledger.#acknowledged.set(key, unpackAcknowledgement(key, value))
      }
    }
    return ledger
  }

  checkpoint(peer: string, key: string): Position | undefined {
    return this.#checkpoints.get(checkpointKey(peer, key))
  }

  acknowledged(peer: string, key: string): Acknowledgement | undefined {
    return this.#acknowledged.get(acknowledgementKey(peer, key))
  }

  /** True if any peer, in whatever epoch, acknowledged the change of that number at the path. */
  wasAcknowledged(path: string, seq: number): boolean {
    if (seq <= this.#floor) return true
    for (const { key, ever } of this.#acknowledged.values()) {
      if (ever >= seq && matches(key, path)) return true
    }
    for (const { key, after, upTo } of this.#recentAcks.values()) {
      if (seq > after && seq <= upTo && matches(key, path)) return true
    }
    return false
  }

  /** Counts an acknowledgement before it is saved. */
  hear(range: AckRange): void {
    const ledgerKey = acknowledgementKey(range.peer, range.key)
    const before = this.#recentAcks.get(ledgerKey)
    // The range of an earlier link was saved when that ended.
    const apart = before === undefined || range.after > before.upTo
    const after = apart ? range.after : Math.min(range.after, before.after)
    const upTo = apart ? range.upTo : Math.max(range.upTo, before.upTo)
    this.#recentAcks.set(ledgerKey, { ...range, after, upTo })
  }

  /**
   * Names the tallies that this node may extend. A disk may have been set back unnoticed, and extending an old copy of a
   * tally would undo what peers have of it. So a run has tallies of its own until it has resumed or repaired with all
   * known peers. Their epochs are part of the name, since a peer that lost data can vouch for nothing earlier.
   */
  tallyScope({ epoch, run }: Omit<Position, 'seq'>): string {
    if (this.#checkedScope?.startsWith(epoch)) return this.#checkedScope
    const known = [...this.#checkpoints.keys(), ...this.#acknowledged.keys()]
    if (known.length === 0) return `${epoch} alone`
    const inStep = [...this.#recentAcks.values()].filter(({ after }) => after === 0)
    const epochs = new Map(inStep.map(({ peer, peerEpoch }) => [peer, peerEpoch]))
    if (!known.every((key) => epochs.has(peerAndKey(key)[0]))) return `${epoch} ${run}`
    return (this.#checkedScope = [epoch, ...[...epochs.values()].sort()].join())
  }

  /** Counts all changes up to `seq` as acknowledged. */
  raiseFloor(seq: number): void {
    this.#floor = seq
  }

  /** Keeps checkpoints in the step of the group, unless a new history has begun since they were made. */
  keepCheckpoints(group: LedgerGroup, checkpoints: readonly Checkpoint[]): void {
    const kept = checkpoints.filter(({ ownEpoch }) => ownEpoch === group.epoch)
    for (const checkpoint of kept) group.keep(checkpointOp(checkpoint))
    group.afterwards(() => this.setCheckpoints(kept))
  }

  /** Takes checkpoints over, once the ops for them are durable. */
  setCheckpoints(checkpoints: readonly Checkpoint[]): void {
    for (const { peer, key, position } of checkpoints) {
      this.#checkpoints.set(checkpointKey(peer, key), position)
    }
  }

  /** Keeps acknowledgements in the step of the group. */
  keepAcknowledgements(group: LedgerGroup, acknowledgements: readonly Acknowledgement[]): void {
    for (const each of acknowledgements) group.keep(this.#acknowledgementOp(each))
    group.afterwards(() => this.setAcknowledgements(acknowledgements))
  }

  setAcknowledgements(acknowledgements: readonly Acknowledgement[]): void {
    for (const ack of acknowledgements) {
      this.#acknowledged.set(acknowledgementKey(ack.peer, ack.key), this.#withHighestEver(ack))
    }
  }

  #acknowledgementOp(ack: Acknowledgement): EngineOp {
    const { peer, key, epoch, seq, ever, ownEpoch } = this.#withHighestEver(ack)
    return { key: acknowledgementKey(peer, key), value: pack([epoch, seq, ever, ownEpoch]) }
  }

  /** Keeps `ever` from falling when a peer loses data. */
  #withHighestEver(ack: Acknowledgement): Acknowledgement {
    const before = this.#acknowledged.get(acknowledgementKey(ack.peer, ack.key))
    return { ...ack, ever: Math.max(ack.seq, ack.ever, before?.ever ?? 0) }
  }

  /** The keys under which the engine holds checkpoints that end with this store's epoch. */
  checkpointKeys(): string[] {
    return [...this.#checkpoints.keys()].filter(endsWithEpoch)
  }

  /** Forgets the checkpoints that end with this store's epoch. */
  clearCheckpoints(): void {
    for (const key of this.checkpointKeys()) this.#checkpoints.delete(key)
  }
}

/** True for the key of any checkpoint but a high watermark. */
export function endsWithEpoch(key: string): boolean {
  return peerAndKey(key)[1] !== HIGH_WATERMARK
}

export function checkpointOp({ peer, key, position }: Checkpoint): EngineOp {
  const { epoch, run, seq } = position
  return { key: checkpointKey(peer, key), value: pack([epoch, run, seq]) }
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
    // Stores of before did not write it down.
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
