import type { UnseenDevices } from '../devices.ts'
import { counted, listed } from './format.ts'

const MAX_USERS = 20

/** No backup has sessions, and a sign-out can erase the last copies of lost entries. */
export const OPEN_THE_APP =
  'Have users open the app, and sign in again if it asks, without signing out first.'

/** Names the devices that have not connected since a restore, in one sentence. */
export function unseenWords({ count, users }: UnseenDevices): string {
  const owners = users.length > 0 ? ` of ${listed(users, MAX_USERS)}` : ''
  return `Not seen since the restore: ${counted(count, 'device')}${owners}, which may have entries that the backup lacks.`
}
