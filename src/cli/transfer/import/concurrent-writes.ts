import { naming } from '../../../core/errors/excerpt.ts'
import { SkerryError } from '../../../core/errors.ts'
import type { Comparison } from '../../../features/transfer/comparison.ts'
import { isWithin, type Compared, type RecordWrite } from './effects.ts'
import type { PathRecord } from './placing.ts'

/**
 * Limit on the conditional attempts at one batch. Constant sales would fail them all, so the next attempt follows its
 * comparison without conditions.
 */
const MAX_ATTEMPTS = 3

/** The refusals of a write whose entry is no longer the compared one. */
const OUTDATED = /^SKERRY_(PRECONDITION_FAILED|NOT_FOUND)$/

interface Parts {
  readonly compare: (records: readonly PathRecord[]) => Promise<Compared>
  readonly send: (batch: readonly RecordWrite[]) => Promise<unknown>
  /** True if a conflict of this record stops the import. Otherwise it is overwritten with a warning. */
  readonly stopsAt: (record: PathRecord) => boolean
}

/**
 * Writes a batch if its entries still have the compared versions. If not, compares them again, since only a change of
 * the written fields is a conflict.
 * @throws SKERRY_PRECONDITION_FAILED at a conflict that stops the import, or the error of a request
 */
export async function writeAsCompared(
  batch: readonly RecordWrite[],
  first: Compared,
  { compare, send, stopsAt }: Parts,
): Promise<void> {
  let latest = first
  let conflicts: RecordWrite[] = []
  for (let attempt = 0; ; attempt++) {
    const isLast = attempt === MAX_ATTEMPTS
    try {
      await send(isLast ? batch : batch.map((write) => conditional(write, latest)))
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
  if (conflicts.length > 0)
    process.stderr.write(`${described(conflicts)}, which has overwritten that\n`)
}

function conditional(write: RecordWrite, compared: Compared): RecordWrite {
  const entry = compared.get(write.record!)
  return entry ? { ifMatch: entry.version, ...write } : { onlyCreates: true, ...write }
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
