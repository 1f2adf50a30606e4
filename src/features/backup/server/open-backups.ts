import { skerryError } from '../../../core/errors.ts'
import type { BackupEncryption } from '../../../server/backup/backup.ts'
import type { NodeContext } from '../../../server/feature.ts'
import { warnOperator } from '../../../server/log.ts'
import { ContinuousBackup } from './continuous-backup.ts'
import { BackupSchedule } from './schedule.ts'
import { BackupSeries } from './series.ts'
import type { BackupOptions } from './table.ts'
import { createTimetable } from './timetable.ts'

export interface Backups {
  readonly schedule?: BackupSchedule | undefined
  readonly continuous?: ContinuousBackup | undefined
}

/**
 * Opens what the option `backup` asks for.
 * @param source streams a whole backup
 * @throws SKERRY_OPTION_INVALID
 */
export async function openBackups(
  context: NodeContext,
  options: BackupOptions,
  source: () => AsyncIterable<Uint8Array>,
): Promise<Backups> {
  const { dir, to } = options
  const timetable = await createTimetable(options)
  const encryption = await openEncryption(options)
  if (encryption?.warning) warnOperator(context.options.logger, {}, encryption.warning)
  const series = dir ? new BackupSeries(context, { ...options, dir }, encryption) : undefined
  return {
    schedule: series && new BackupSchedule(context, series, source, timetable),
    continuous: to
      ? await ContinuousBackup.open(context, { ...options, to, timetable, encryption })
      : undefined,
  }
}

async function openEncryption({
  encryptTo,
  to,
}: BackupOptions): Promise<BackupEncryption | undefined> {
  if (!encryptTo) return undefined
  const { encryptionTo, isHardwareKey } = await import('../../../server/backup/age.ts')
  const encryption = encryptionTo([encryptTo].flat(), 'backup.encryptTo')
  if (to === undefined || !encryption.recipients.every(isHardwareKey)) return encryption
  const why = "Skerry can't restore 'backup.to' with a hardware key; add a key from age-keygen"
  throw skerryError('OPTION_INVALID', 'backup.encryptTo', 'only hardware keys', why)
}
