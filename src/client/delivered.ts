import { after } from './platform.ts'
import type { SyncStatus } from './status.ts'

/** Time that a closing client keeps delivering its outbox. */
const DELIVERY_MS = 5000

/** Resolves once the client has stopped delivering, or after {@link DELIVERY_MS}. */
export function delivered(sync: SyncStatus, isDelivering: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel()
      stop()
      resolve()
    }
    const cancel = after(DELIVERY_MS, end)
    const stop = sync.subscribe(() => {
      if (!isDelivering()) end()
    })
  })
}
