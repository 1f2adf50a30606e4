import { countOf, spanOf } from './format.ts'
import type { NodeReport } from './report.ts'

/** Describes the migration of each pattern at each node, for `skerry status` and the dashboard. */
export function migrationRows(fleet: readonly NodeReport[] = []) {
  const ago = (ms: number) => `${spanOf(fleet[0]!.madeMs - ms)} ago`
  return fleet.flatMap(({ id, migrations = [] }) =>
    migrations.map(({ pattern, checksum, left, unconverted, hasMoreUnconverted, oldFields }) => ({
      ...{ node: id, pattern, checksum },
      left: left === undefined ? 'uncounted' : countOf(left),
      unconverted: countOf(unconverted) + (hasMoreUnconverted ? ' or more' : ''),
      oldFields: oldFields.map(({ field, retired, writtenMs }) => {
        const written = writtenMs === undefined ? 'not written here' : `written ${ago(writtenMs)}`
        return `${field}${retired ? ' (retired)' : ''} ${written}`
      }),
    })),
  )
}
