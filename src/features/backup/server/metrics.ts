import { Gauge } from '@prometheus-io/client'
import { wallMs } from '../../../core/env.ts'
import type { NodeContext } from '../../../server/feature.ts'
import type { LastBackup } from './last-backup.ts'
import type { Backups } from './open-backups.ts'

export function addBackupMetrics(
  context: NodeContext,
  { schedule, continuous }: Backups,
  last: LastBackup,
): void {
  const scheduled = schedule ?? continuous
  const measureRecordedAge = async () => {
    await last.refresh()
    return last.ms && Math.max(0, wallMs(context.env) - last.ms)
  }
  const gauge = (name: string, help: string, measureMs: () => Promise<number | undefined>) =>
    new Gauge({
      ...{ name, help, registers: [context.metrics] },
      async collect() {
        const ms = await measureMs()
        if (ms === undefined) this.remove()
        else this.set(ms / 1000)
      },
    })
  gauge(
    'skerry_backup_age_seconds',
    'The age of the last backup; with a schedule that has none yet, the time since the start.',
    scheduled ? async () => scheduled.ageMs : measureRecordedAge,
  )
  gauge(
    'skerry_backup_interval_seconds',
    'The interval of scheduled backups.',
    async () => scheduled?.everyMs,
  )
  gauge(
    'skerry_backup_behind_seconds',
    'The age of the oldest acknowledged write or file that a restore of the continuous backup would lack; otherwise 0.',
    async () => continuous?.behindMs,
  )
}
