import type { PendingWrite } from '../../writes.ts'
import { partsOf } from '../parts.ts'
import type { Receipt, Tables } from '../storage/schema.ts'

// Only older nodes send receipts. They answer additions with them, and need them back with the next additions to count
// each one once. The client stores receipts without reading them.

/**
 * Lists the keys of the receipts for the additions among these writes.
 * @param own the client id for writes that carry none
 */
export function receiptKeys(writes: readonly PendingWrite[], own?: string): string[] {
  const additions = writes.flatMap(partsOf).filter(({ kind }) => kind === 'add')
  return [...new Set(additions.map(({ client = own, path }) => `${client} ${path}`))]
}

export async function readReceipts(
  { receipts }: Tables,
  keys: readonly string[],
): Promise<Receipt[]> {
  const rows = await Promise.all(keys.map((key) => receipts.get(key)))
  return rows.filter((row) => row !== undefined)
}

/** Merges new receipts with the saved ones. */
export async function saveReceipts({ receipts }: Tables, fresh: readonly Receipt[]): Promise<void> {
  for (const receipt of fresh) {
    const key = `${receipt.client} ${receipt.path}`
    const before = await receipts.get(key)
    receipts.put({ ...receipt, key, members: { ...before?.members, ...receipt.members } })
  }
}
