import { nothingToReport } from '../../core/fleet/findings.ts'
import type { Plugin } from '../../server/feature.ts'
import { assertMigratable, migrationOptions } from './server/table.ts'

export type { DropStep, Migrations, MigrationStep } from '../../core/migration.ts'

export const migrations: Plugin = {
  options: migrationOptions,
  adjust(options) {
    assertMigratable(options)
    return options
  },
  open: async (context) =>
    Object.keys(context.options.migrations).length === 0
      ? { name: 'migrations', diagnose: nothingToReport }
      : (await import('./server/feature.ts')).migrationsFeature(context),
}

declare module '../../server/options/resolve.ts' {
  interface OptionTable extends Readonly<typeof migrationOptions> {}
}
