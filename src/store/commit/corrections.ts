import { pack, readText, readTimestamp, readTuple, unpack } from '../../core/codec.ts'
import type { Hash } from '../../core/entry.ts'
import type { Engine, EngineOp } from '../engine.ts'
import { metadataKey, recordsAt } from '../layout.ts'
import { RECORD } from '../records.ts'

/** The number of corrected periods that a store remembers. */
const MAX_PERIODS = 16

/** The number of unconfirmed steps that a store remembers. A device reports one for all its waiting writes. */
const MAX_STEPS = 64

const PERIODS_KEY = metadataKey(RECORD.correctedPeriods)
const STEPS_KEY = metadataKey(RECORD.unconfirmedSteps)

/** A period in which this node's clock was off by one amount. */
export interface WrongPeriod {
  /** The nanoseconds to add to a time of that clock. */
  readonly shift: bigint
  /** The earliest and the latest time that it may have shown. */
  readonly from: bigint
  readonly to: bigint
  /** Which of the versions that were stored meanwhile have been corrected. */
  readonly corrected: 'none' | 'some' | 'all'
}

/** How the writes within one entry were corrected. All times are correct ones. */
export interface EntryCorrection {
  /** The nanoseconds that were added to the timestamps. */
  readonly shift: bigint
  /** The earliest time at which the clock may have gone wrong. */
  readonly since: bigint
  /** The timestamps of the first and the last corrected write. */
  readonly first: bigint
  readonly last: bigint
  readonly hasDeviceWrites: boolean
}

/**
 * A device's report that its additions may be dated `step` nanoseconds too early. They have kept their timestamps.
 * The step 0 stands for other writes, which the device has set back to this node's time.
 */
export interface UnconfirmedStep {
  readonly origin: string
  readonly step: bigint
  /** The timestamps of the first and the last such write. */
  readonly from: bigint
  readonly to: bigint
}

interface Commit {
  readonly metadata: ReadonlyMap<string, EngineOp>
  keep(op: EngineOp): void
}

/** Stores what the clock corrections have done, for the writes that still wait on devices. */
export class Corrections {
  readonly #engine: Pick<Engine, 'get' | 'scan'>
  readonly #pending: () => WrongPeriod[]
  readonly #hash: Hash
  /** The periods as each commit sees them, since every write of a delivery may ask. */
  readonly #periods = new WeakMap<Commit, WrongPeriod[]>()

  /** @param pending lists the periods that await their correction */
  constructor(engine: Pick<Engine, 'get' | 'scan'>, pending: () => WrongPeriod[], hash: Hash) {
    this.#engine = engine
    this.#pending = pending
    this.#hash = hash
  }

  /** Lists the periods in which the clock was wrong, corrected or not, oldest first. */
  periods(commit: Commit): readonly WrongPeriod[] {
    let periods = this.#periods.get(commit)
    if (periods === undefined) {
      // The clock samples outlast the commit that corrects their writes.
      const pending = commit.metadata.has(PERIODS_KEY) ? [] : this.#pending()
      periods = [...this.#savedPeriods(commit), ...pending]
      this.#periods.set(commit, periods)
    }
    return periods
  }

  savePeriods(commit: Commit, periods: readonly WrongPeriod[]): void {
    const tuples = [...this.#savedPeriods(commit), ...periods]
      .slice(-MAX_PERIODS)
      .map(({ shift, from, to, corrected }) => [shift, from, to, Number(corrected === 'all')])
    commit.keep({ key: PERIODS_KEY, value: pack(tuples) })
    this.#periods.delete(commit)
  }

  ofEntry(commit: Commit, path: string): EntryCorrection | undefined {
    const bytes = this.#read(commit, this.#keyOf(path))
    return bytes && unpackCorrection(bytes)
  }

  saveEntry(commit: Commit, path: string, correction: EntryCorrection): void {
    const { shift, since, first, last, hasDeviceWrites } = correction
    const value = pack([shift, since, first, last, Number(hasDeviceWrites)])
    commit.keep({ key: this.#keyOf(path), value })
  }

  unconfirmedSteps(commit: Commit): UnconfirmedStep[] {
    const bytes = this.#read(commit, STEPS_KEY)
    return (bytes ? readTuple(unpack(bytes), 'steps') : []).map((tuple) => {
      const [origin, ...times] = readTuple(tuple, 'step')
      const [step = 0n, from = 0n, to = 0n] = integersIn(times)
      return { origin: readText(origin, 'origin'), step, from, to }
    })
  }

  saveUnconfirmedStep(commit: Commit, origin: string, step: bigint, stamp: bigint): void {
    const steps = this.unconfirmedSteps(commit)
    const same = steps.find(
      (each) => each.origin === origin && each.step === step && each.to <= stamp,
    )
    const tuples = steps
      .filter((each) => each !== same)
      .map((each) => [each.origin, each.step, each.from, each.to])
    tuples.push([origin, step, same?.from ?? stamp, stamp])
    commit.keep({ key: STEPS_KEY, value: pack(tuples.slice(-MAX_STEPS)) })
  }

  /** Lists the keys of the corrections whose writes are all from before `horizon`. */
  async expired(horizon: bigint): Promise<string[]> {
    const records = await recordsAt(this.#engine, metadataKey(RECORD.correctedEntry))
    return records.flatMap(([key, value]) => (unpackCorrection(value).last < horizon ? key : []))
  }

  #savedPeriods(commit: Commit): WrongPeriod[] {
    const bytes = this.#read(commit, PERIODS_KEY)
    return (bytes ? readTuple(unpack(bytes), 'periods') : []).map((tuple) => {
      const [shift = 0n, from = 0n, to = 0n, isComplete] = integersIn(tuple)
      return { shift, from, to, corrected: isComplete ? 'all' : 'some' }
    })
  }

  #read(commit: Commit, key: string): Uint8Array | undefined {
    return commit.metadata.get(key)?.value ?? this.#engine.get(key)
  }

  /** Hashes the path, since the record may outlast its entry. */
  #keyOf(path: string): string {
    return metadataKey(RECORD.correctedEntry + this.#hash(path).slice(0, 16))
  }
}

function unpackCorrection(bytes: Uint8Array): EntryCorrection {
  const [shift = 0n, since = 0n, first = 0n, last = 0n, devices] = integersIn(unpack(bytes))
  return { shift, since, first, last, hasDeviceWrites: devices === 1n }
}

function integersIn(tuple: unknown): bigint[] {
  return readTuple(tuple, 'correction').map((value) => readTimestamp(value, 'correction'))
}
