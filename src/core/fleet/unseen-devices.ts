import type { UnseenDevices } from '../devices.ts'
import { counted, listed } from './format.ts'

const MAX_USERS = 20

/** Names the devices that have not connected since a restore, in one sentence. */
export function unseenWords({ count, users }: UnseenDevices): string {
  const owners = users.length > 0 ? ` of ${listed(users, MAX_USERS)}` : ''
  return `Not seen since the restore: ${counted(count, 'device')}${owners}, which may have entries that the backup lacks.`
}
