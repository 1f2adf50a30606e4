import { offline } from '../features/offline/client/offline.ts'
import { clientError } from './error.ts'
import type { OfflineMode, OfflineUser } from './offline-mode.ts'

/** The features of a client. */
const plugins: readonly ((user: OfflineUser) => OfflineMode)[] = [offline]

/** @throws SKERRY_CLIENT_OPTION_INVALID in a build without that feature */
export function openOffline(user: OfflineUser): OfflineMode {
  const [open] = plugins
  if (open === undefined) throw clientError('CLIENT_OPTION_INVALID', 'offline', 'it is not built')
  return open(user)
}
