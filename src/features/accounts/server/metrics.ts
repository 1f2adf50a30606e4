import { Gauge, type Registry } from '@prometheus-io/client'
import type { Cleaner } from './cleaner.ts'
import type { Directory } from './directory.ts'
import type { Limits } from './limits.ts'

interface Parts {
  readonly directory: Directory
  readonly limits: Limits
  readonly cleaner: Cleaner
}

/** No label names a user: anybody can sign up, and so could add time series. */
export function addAccountMetrics(registry: Registry, { directory, limits, cleaner }: Parts): void {
  const add = (
    name: string,
    help: string,
    fill: (gauge: Gauge<string>) => void,
    labelNames: string[] = [],
  ) => {
    const gauge: Gauge<string> = new Gauge({
      name,
      help,
      labelNames,
      registers: [registry],
      collect: () => fill(gauge),
    })
  }
  add(
    'skerry_accounts',
    'Accounts by state.',
    (gauge) => {
      for (const [state, count] of Object.entries(directory.countByState()))
        gauge.set({ state }, count)
    },
    ['state'],
  )
  add(
    'skerry_accounts_limit_ratio',
    'The used part of the nearest limit of the accounts.',
    (gauge) => gauge.set(limits.usage),
  )
  add(
    'skerry_accounts_pending_deletions',
    'Deleted users and teams whose data has yet to be removed.',
    (gauge) => gauge.set(cleaner.due.length),
  )
}
