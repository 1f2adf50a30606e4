import { operationOn } from '../../../core/differences.ts'
import { naming } from '../../../core/errors/excerpt.ts'
import { SkerryError } from '../../../core/errors.ts'
import { isGlob } from '../../../core/path.ts'
import { fieldChecksum } from '../../../core/csv/checksums.ts'
import type { Comparison } from '../../../features/transfer/comparison.ts'
import { isWithin, keyAt, type Compared, type RecordWrite } from './effects.ts'
import type { PathRecord } from './placing.ts'
import { writeErr } from '../../output.ts'

/**
 * Limit on the attempts at one batch in which every write has a condition. Constant counter updates fail every version
 * check, so the next attempt omits those checks with a warning, if the user has agreed.
 */
const MAX_ATTEMPTS = 3

/** Half of the operations that a node accepts in one patch. */
const MAX_TESTS = 500

/** The error codes of a write whose entry has changed since the comparison. Testing a removed field is `INVALID`. */
const OUTDATED = /^SKERRY_(PRECONDITION_FAILED|NOT_FOUND|PATCH_TEST_FAILED|PATCH_INVALID)$/

const UNCHECKED = 'entries kept changing, so the import may have overwritten a simultaneous edit of'

export interface ConflictPolicy {
  /** True if a conflict of this record stops the import. Otherwise it is overwritten with a warning. */
  readonly stopsAt: (record: PathRecord) => boolean
  /** True if entries that keep changing may be written without a check. */
  readonly maySkipChecks: boolean
}

interface Parts extends ConflictPolicy {
  readonly compare: (records: readonly PathRecord[]) => Promise<Compared>
  readonly send: (batch: readonly RecordWrite[]) => Promise<unknown>
}

/**
 * Writes a batch if its entries still have the compared versions. If not, compares them again and tests
 * only the written fields, since only a change of those is a conflict.
 * @throws SKERRY_PRECONDITION_FAILED at a conflict that stops the import, or the error of a request
 */
export async function writeAsCompared(
  batch: readonly RecordWrite[],
  first: Compared,
  { compare, send, stopsAt, maySkipChecks }: Parts,
): Promise<void> {
  let latest = first
  let conflicts: RecordWrite[] = []
  for (let attempt = 0; ; attempt++) {
    const isLast = attempt === MAX_ATTEMPTS
    if (isLast && !maySkipChecks) {
      const message = 'entries keep changing; --yes writes them even if that overwrites an edit'
      throw new SkerryError('SKERRY_PRECONDITION_FAILED', 412, message)
    }
    const unchecked: string[] = []
    const writes = batch.map((write) => {
      const entry = latest.get(write.record!)
      const tested = attempt > 0 ? withTests(write, entry) : undefined
      if (!isLast) return tested ?? withVersion(write, entry)
      // A failed test now stops the import.
      if (tested && stopsAt(write.record!)) return tested
      if (!write.onlyCreates && !isGlob(write.path)) unchecked.push(`'${write.path}'`)
      return write
    })
    try {
      await send(writes)
      if (unchecked.length > 0) writeErr(`${UNCHECKED} ${naming(unchecked)}\n`)
      break
    } catch (error) {
      if (isLast || !(error instanceof SkerryError && OUTDATED.test(error.code))) throw error
    }
    latest = await compare(batch.map(({ record }) => record!))
    conflicts = batch.filter((write) =>
      isConflict(write, first.get(write.record!), latest.get(write.record!)),
    )
    if (conflicts.some(({ record, onlyCreates }) => onlyCreates ?? stopsAt(record!))) {
      const message = `${described(conflicts)}; run it again to see what it would overwrite`
      throw new SkerryError('SKERRY_PRECONDITION_FAILED', 412, message)
    }
  }
  if (conflicts.length > 0) writeErr(`${described(conflicts)}, which has overwritten that\n`)
}

function withVersion(write: RecordWrite, entry?: Comparison): RecordWrite {
  return entry ? { ifMatch: entry.version, ...write } : { onlyCreates: true, ...write }
}

/** Makes a patch test the compared values of its fields. Undefined if one is absent, long, or changed by a filter. */
function withTests(write: RecordWrite, entry?: Comparison): RecordWrite | undefined {
  const { patched, data } = write
  if (!entry || !patched || patched.length > MAX_TESTS) return undefined
  const changes = new Map(entry.changed.map((change) => [keyAt(change.names), change]))
  const tests: string[] = []
  for (const names of patched) {
    const { before, checksum } = changes.get(keyAt(names)) ?? {}
    if (before === undefined || checksum !== fieldChecksum(names, before)) return undefined
    tests.push(operationOn('test', keyAt(names), before))
  }
  return { ...write, data: `[${tests.join()},${data.slice(1)}` }
}

/** True if a write would undo what has happened to its entry between two comparisons. */
function isConflict({ patched }: RecordWrite, first?: Comparison, latest?: Comparison): boolean {
  if (latest === undefined) return first !== undefined
  if (latest.changed.length + latest.removed.length === 0) return false
  if (first === undefined) return true
  if (patched === undefined) return latest.version !== first.version
  const known = new Map(first.changed.map((change) => [JSON.stringify(change.names), change]))
  return latest.changed.some(({ names, before, checksum, assigned }) => {
    if (!patched.some((field) => isWithin(field, names) || isWithin(names, field))) return false
    const old = known.get(JSON.stringify(names))
    if (old === undefined || old.before !== before) return true
    // `before` is only the beginning of a long value.
    if (checksum && old.checksum) return checksum !== old.checksum
    return before !== undefined && assigned !== old.assigned
  })
}

function described(conflicts: readonly RecordWrite[]): string {
  return `${naming(conflicts.map(({ path }) => `'${path}'`))} changed during the import`
}
