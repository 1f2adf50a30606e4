import { text, toggle } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'
import { STORE_NAME, STORE_NAME_RULE } from '../store/options.ts'

export const postgresOptions = group('A store on PostgreSQL', {
  postgres: {
    kind: text('<url>', 'postgres://[user:password@]host[:port]/database'),
    text: '[PostgreSQL](features/postgres.md) that keeps the data. Servers that share it are one node. `--data` then holds the copy of this server.',
  },
  postgresName: {
    kind: text('<name>', STORE_NAME_RULE, STORE_NAME),
    text: 'Name of the store in that database.',
    needs: ['postgres'],
    unset: '`default`',
  },
  postgresReplace: {
    kind: toggle,
    text: 'If `--data` has a [restored backup](features/postgres.md#backups) of this store, it replaces what the database has.',
    needs: ['postgres'],
    default: false,
  },
  leavePostgres: {
    kind: toggle,
    text: 'If `--data` is the copy of a server, it [becomes a store of its own](features/postgres.md#move-in-and-out). Not together with `--postgres`.',
    default: false,
  },
})
