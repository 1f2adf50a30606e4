import type { Platform } from '../../platform.ts'
import type { OutboxStore } from '../outbox/outbox-store.ts'

/**
 * Moves unsent writes from one user's offline storage to another's, and returns their number. The writes keep their
 * client id, so the server detects a duplicate if both storages send one.
 */
export async function takeOver(
  from: OutboxStore,
  into: OutboxStore,
  { randomHex }: Platform,
): Promise<number> {
  await from.storage.open()
  const writes = await from.release(() => randomHex(32))
  if (writes.length === 0 || !(await into.adopt(writes, await from.receipts(writes)))) return 0
  await from.remove(writes)
  return writes.length
}
