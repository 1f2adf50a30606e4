import type { ConversionListener } from '../store/sqlite/building.ts'
import type { DamageHealth } from '../store/disk-health.ts'
import type { Store } from '../store/store.ts'
import { type Logger, warnOperator } from './log.ts'
import type { TroubleListener } from '../store/engine.ts'
import { networkFileSystemOf } from '../store/sqlite/network.ts'

/** Maximum number of damaged records listed by name in one log message. */
const MAX_NAMED = 5

/** Logs when the store's disk stops or resumes accepting writes, and when damage is found on it. */
export function logDisk(logger: Logger, { disk }: Pick<Store, 'disk'>): void {
  const medium = disk.medium ? 'PostgreSQL' : 'the disk'
  const log: TroubleListener = (trouble) => {
    if (trouble === undefined) return logger.info({}, `${medium} is writable again`)
    const { kind, why } = trouble
    if (kind === 'full') logger.error({ why }, `${medium} is full: only deletes are accepted`)
    else if (trouble.isLocked)
      logger.error({}, `${why}: reads still work, and writes resume once the lock is released`)
    else if (trouble.refusal)
      logger.error({ why }, `this server can't use ${medium} now, and tries again`)
    else
      logger.error(
        { why },
        `${medium} is not writable: reads still work, and the node keeps trying`,
      )
  }
  if (disk.trouble !== undefined) log(disk.trouble)
  disk.watch(log)
  logDamage(logger, 'store', disk.damage)
}

/** Warns of a data directory on a network file system, whose locks and syncs SQLite can't rely on. */
export async function warnIfOnNetwork(directory: string, logger?: Logger): Promise<void> {
  // A system that can't name the type may still have a good disk.
  const type = await networkFileSystemOf(directory).catch(() => undefined)
  if (type === undefined) return
  const message = `the data directory is on ${type}, where it can be damaged: move it to a local disk`
  warnOperator(logger, { directory }, message)
}

/**
 * Logs damaged records and lost writes as they are found.
 * @param part the name of the affected database, such as `store`
 */
export function logDamage(logger: Logger, part: string, damage: DamageHealth): void {
  let logged = 0
  let lost: string | undefined
  damage.watch(() => {
    if (damage.lost !== lost) {
      lost = damage.lost
      logger.error(
        { part, why: lost },
        'the disk has lost acknowledged writes: peers send what they have. Check the disk, and see skerry status',
      )
    }
    if (damage.count > logged) {
      const records = damage.list(MAX_NAMED)
      logger.error(
        { part, count: damage.count, records },
        'records are damaged: peers send what they have. Check the disk, and see skerry status',
      )
    }
    logged = damage.count
  })
}

/** The interval between progress messages while old data is converted, as a number of records. */
const CONVERSION_RECORD = 100_000

/** Logs the progress of converting an earlier release's data. */
export function logConversion(logger: Logger | undefined, part: string): ConversionListener {
  let next = 0
  return (records, isDone) => {
    if (!isDone && records < next) return
    next = records + CONVERSION_RECORD
    const about = isDone ? 'was converted' : 'is being converted'
    logger?.info({ part, records }, `the data of an earlier version ${about}`)
  }
}

/** Logs that this start raises the format of the data, which rules out a plain way back. */
export function logNewFormat(logger: Logger | undefined): (from: number, to: number) => void {
  const message =
    'the data is converted to a newer format: going back to an earlier version takes a backup'
  return (from, to) => logger?.info({ from, to }, message)
}
