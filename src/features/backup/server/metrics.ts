import { Gauge } from 'prom-client'
import { NS_PER_MS } from '../../../core/env.ts'
import type { NodeContext } from '../../../server/feature.ts'
import { TimeBudget } from '../../../server/http/budget.ts'
import { lastBackupMs } from '../../../server/backup/last.ts'
import type { BackupSchedule } from './schedule.ts'

/** The longest time that a scrape waits for the store. */
const READ_MS = 500

export function addBackupMetrics(context: NodeContext, schedule: BackupSchedule | undefined): void {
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
    schedule ? async () => schedule.ageMs : recordedAge(context),
  )
  gauge(
    'skerry_backup_interval_seconds',
    'The interval of scheduled backups.',
    async () => schedule?.everyMs,
  )
}

/** Measures the age of backups by command. Scrapes must work while the store fails, so they then get the last time. */
function recordedAge({ store, env }: NodeContext): () => Promise<number | undefined> {
  let lastMs: number | undefined
  let reading: Promise<unknown> | undefined
  const read = async () => (lastMs = await lastBackupMs(store))
  return async () => {
    reading ??= Promise.allSettled([read()]).then(() => (reading = undefined))
    await new TimeBudget(env, READ_MS).within(READ_MS, reading)
    return lastMs && Math.max(0, Number(env.now() / NS_PER_MS) - lastMs)
  }
}
