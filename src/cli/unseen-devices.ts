import type { UnseenDevices } from '../core/devices.ts'
import { counted, listed } from '../core/fleet/format.ts'
import { escapeLine } from './output.ts'

const MAX_USERS = 20

/** Names the devices that have not connected since a restore, in one sentence. */
export function unseenWords({ count, users }: UnseenDevices): string {
  const owners = users.length > 0 ? ` of ${escapeLine(listed(users, MAX_USERS))}` : ''
  return `Not seen since the restore: ${counted(count, 'device')}${owners}, which may have entries that the backup lacks.`
}
