import { pack, readTimestamp, readText, readTuple, unpack } from '../../core/codec.ts'
import type { HistoryBreak } from '../../core/merge/merge.ts'
import { EVERYTHING, matches } from '../../core/path.ts'
import type { EngineOp } from '../engine.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'
import type { HistoryRules } from './policy.ts'

// Records when the history of each path was kept. Without that, an entry that was deleted and written again looks new.

export const COVERAGE_KEY = metadataKey(RECORD.historyCoverage)

/** Older breaks than these count for all paths. */
const MAX_BREAKS = 100

const END_OF_TIME = 2n ** 63n

interface StoredBreak extends HistoryBreak {
  /** The break applies to the paths that these rules don't keep. */
  readonly rules: HistoryRules
}

export interface Coverage {
  /** The rules in force, and the time at which they took effect. */
  readonly rules: HistoryRules
  readonly since: bigint
  /** Any path may lack versions from before this time. */
  readonly floor: bigint
  readonly breaks: readonly StoredBreak[]
}

/** Returns the operations that record the rules of this start; none if they are unchanged. */
export function coverageAtStart(
  stored: Uint8Array | undefined,
  rules: HistoryRules,
  now: bigint,
  isEmpty: boolean,
): EngineOp[] {
  if (stored === undefined) {
    if (rules.length === 0) return []
    // An existing store without the record may have run without a history until now.
    const first = {
      kind: isEmpty ? 'new-store' : 'unknown',
      from: 0n,
      until: now,
      rules: [],
    } as const
    return [coverageOp({ rules, since: now, floor: 0n, breaks: [first] })]
  }
  const old = unpackCoverage(stored)
  if (JSON.stringify(old.rules) === JSON.stringify(rules)) return []
  const until = now > old.since ? now : old.since
  const ended = withBreak(old, { kind: 'off', from: old.since, until, rules: old.rules })
  return [coverageOp({ ...ended, rules, since: until })]
}

/** Records that the versions of a period under a pattern may be lost. */
export function withLoss(
  coverage: Coverage,
  pattern: string,
  from: bigint,
  until: bigint,
): Coverage {
  const rules = [
    [pattern, false],
    [EVERYTHING, true],
  ] as const
  return withBreak(coverage, { kind: 'unknown', from, until, rules })
}

export function withFloor(coverage: Coverage, floor: bigint): Coverage {
  return floor > coverage.floor ? { ...coverage, floor } : coverage
}

function withBreak(coverage: Coverage, added: StoredBreak): Coverage {
  const breaks = [...coverage.breaks, added]
  const dropped = breaks.length > MAX_BREAKS ? breaks.shift() : undefined
  return withFloor({ ...coverage, breaks }, dropped?.until ?? 0n)
}

export function breaksAt(coverage: Coverage | undefined, path: string): HistoryBreak[] {
  if (coverage === undefined) return [{ kind: 'unknown', from: 0n, until: END_OF_TIME }]
  const all: StoredBreak[] = [
    { kind: 'unknown', from: 0n, until: coverage.floor, rules: [] },
    ...coverage.breaks,
    { kind: 'off', from: coverage.since, until: END_OF_TIME, rules: coverage.rules },
  ]
  return all.filter(({ rules }) => !rules.find(([pattern]) => matches(pattern, path))?.[1])
}

export function coverageOp({ rules, since, floor, breaks }: Coverage): EngineOp {
  const tuples = breaks.map((each) => [each.kind, each.from, each.until, each.rules])
  return { key: COVERAGE_KEY, value: pack([rules, since, floor, tuples]) }
}

export function unpackCoverage(bytes: Uint8Array): Coverage {
  const [rules, since, floor, breaks] = readTuple(unpack(bytes), 'history coverage')
  return {
    rules: readRules(rules),
    since: readTimestamp(since, 'time'),
    floor: readTimestamp(floor, 'time'),
    breaks: readTuple(breaks, 'breaks').map(readBreak),
  }
}

function readBreak(value: unknown): StoredBreak {
  const [kind, from, until, rules] = readTuple(value, 'break')
  return {
    kind: kind === 'off' || kind === 'new-store' ? kind : 'unknown',
    from: readTimestamp(from, 'time'),
    until: readTimestamp(until, 'time'),
    rules: readRules(rules),
  }
}

function readRules(value: unknown): HistoryRules {
  return readTuple(value, 'rules').map((rule) => {
    const [pattern, isKept] = readTuple(rule, 'rule')
    return [readText(pattern, 'pattern'), isKept === true]
  })
}
