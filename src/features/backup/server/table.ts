import { skerryError } from '../../../core/errors.ts'
import { DURATION } from '../../../server/options/duration.ts'
import {
  directory,
  type Kind,
  list,
  object,
  text,
  toggle,
  whole,
} from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

export const DEFAULT_EVERY = '1d'
export const DEFAULT_KEEP = 14

/**
 * Has a node back itself up, from the time that it listens.
 * @example { dir: '/backup', every: '6h', keep: 28 }
 */
export interface BackupOptions {
  /** Gets a dated folder for each backup. Give each node its own, on another disk than its data. */
  readonly dir: string
  /** The interval, with the unit `s`, `m`, `h` or `d`. Default: `1d`. */
  readonly every?: string | undefined
  /** The number of backups that stay. Default: 14. */
  readonly keep?: number | undefined
  /** One or more public keys of age. Default: no encryption. */
  readonly encryptTo?: string | readonly string[] | undefined
  /** False leaves out the token file and its state, with the hashes of all passwords and tokens. Default: true. */
  readonly withUsers?: boolean | undefined
}

const every = text('<interval>', 'an interval with the unit s, m, h or d, such as 6h', DURATION)
const keep = whole('<n>', 1)
const recipient = text('<recipient>', 'a public key of age')
const recipients = list(recipient)

const encryptTo: Kind<string | readonly string[], readonly string[]> = {
  ...recipients,
  schema: { anyOf: [recipient.schema, { ...recipients.schema, minItems: 1 }] },
  read(name, given) {
    const all = recipients.read(name, typeof given === 'string' ? [given] : given)
    if (all.length > 0) return all
    throw skerryError('OPTION_INVALID', name, '', 'name a public key of age, or leave it out')
  },
}

export const backupOptions = group('Backups', {
  backup: {
    kind: object<BackupOptions>({ dir: directory, every, keep, encryptTo, withUsers: toggle }, [
      'dir',
    ]),
    text: 'The options of scheduled backups as one object: `dir`, `every`, `keep`, `encryptTo` and `withUsers`.',
  },
  backupDir: {
    kind: directory,
    text: 'Take [scheduled backups](operate/backup.md#schedule-backups), each into a dated folder under this one.',
    into: 'backup.dir',
  },
  backupEvery: {
    kind: every,
    text: 'The interval of backups, with the unit `s`, `m`, `h` or `d`.',
    into: 'backup.every',
    needs: ['backupDir'],
    unset: `\`${DEFAULT_EVERY}\``,
  },
  backupKeep: {
    kind: keep,
    text: 'The number of backups that stay.',
    into: 'backup.keep',
    needs: ['backupDir'],
    unset: `${DEFAULT_KEEP}`,
  },
  backupEncryptTo: {
    kind: encryptTo,
    text: '[Encrypt](operate/backup.md#encrypt-backups) backups to this public key of age.',
    into: 'backup.encryptTo',
    needs: ['backupDir'],
  },
  backupWithUsers: {
    kind: toggle,
    text: 'Add the token file and its state to scheduled backups. They then have the hashes of all passwords and tokens. `--no-backup-with-users` leaves them out.',
    negation: 'Leave the token file and its state out of scheduled backups',
    into: 'backup.withUsers',
    needs: ['backupDir'],
    unset: 'on',
  },
})
