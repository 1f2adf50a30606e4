import type { Table } from '../storage/engine.ts'
import type { PendingWrite } from '../../writes.ts'

// A node answers additions with receipts, and the client sends these back with its next additions.
// So each addition counts once, whichever node takes it. The client stores receipts without reading
// them.

/** The server's confirmations of this client's applied counter increments, by path and then by JSON field. */
type Receipts = Readonly<Record<string, object>>

export interface ReceiptRow {
  readonly client: string
  readonly path: string
  readonly members: object
}

export async function readReceipts(
  record: Table,
  additions: readonly PendingWrite[],
  own?: string,
): Promise<ReceiptRow[]> {
  const keys = new Set(additions.map(({ client = own, path }) => `${client} ${path}`))
  const rows = await Promise.all([...keys].map((key) => record.get(key)))
  return rows.filter(Boolean) as ReceiptRow[]
}

/** Saves a node's confirmations of this client's counter increments, merging them with those already saved. */
export async function keepReceipts(record: Table, rows: readonly ReceiptRow[]): Promise<void> {
  for (const row of rows) {
    const key = `${row.client} ${row.path}`
    const before = (await record.get(key)) as ReceiptRow | undefined
    record.put({ ...row, key, members: { ...before?.members, ...row.members } })
  }
}

/** Formats the saved confirmations of counter increments as a request field: `,"receipts":{…}`. Empty if none. */
export function receiptsMember(rows: readonly ReceiptRow[]): string {
  const receipts = Object.fromEntries(rows.map(({ path, members }) => [path, members]))
  return rows.length === 0 ? '' : `,"receipts":${JSON.stringify(receipts)}`
}

/** Parses the `receipts` field of a node's response: the node's records of this client's counter increments. */
export function receiptsIn(client: string, json = '{}'): ReceiptRow[] {
  const { receipts = {} } = JSON.parse(json) as { receipts?: Receipts }
  return Object.entries(receipts).map(([path, members]) => ({ client, path, members }))
}
