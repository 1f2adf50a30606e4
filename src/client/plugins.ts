import { offline } from '../features/offline/client/offline.ts'
import { clientError } from './error.ts'
import type { OfflineMode, OfflineUser } from './offline-mode.ts'

/** The factories of the optional client features in this build. Offline mode is the only such feature. */
const plugins: readonly ((user: OfflineUser) => OfflineMode)[] = [offline]

/** Opens the client's offline mode. Throws SKERRY_CLIENT_OPTION_INVALID if this build lacks that feature. */
export function openOffline(user: OfflineUser): OfflineMode {
  const [open] = plugins
  if (open === undefined) throw clientError('CLIENT_OPTION_INVALID', 'offline', 'it is not built')
  return open(user)
}
