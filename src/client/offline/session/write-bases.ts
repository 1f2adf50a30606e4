import { isGlob } from '../../../core/path.ts'
import { baseText, deviceOf, MAX_BASE_CHARACTERS } from '../../../core/write-base.ts'
import { timestampOf } from '../../entry.ts'
import type { Draft } from '../../writes.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { EntryTable } from '../replica/table.ts'

/** The most stored data that is hashed for one batch. */
const MAX_BATCH_CHARACTERS = 4 * 1024 * 1024

/** Describes the confirmed values that each write replaces. Null means that the write is not checked for conflicts. */
export function basesOf(
  drafts: readonly Draft[],
  table: EntryTable,
  outbox: Outbox,
): (string | null)[] {
  let room = MAX_BATCH_CHARACTERS
  let adopted: string[] | undefined
  return drafts.map(({ op, path, data }) => {
    if (op === 'add' || isGlob(path)) return null
    const version = table.get(path)
    if (!version && !table.hasReadAll({ globs: [path], conditions: [] })) return null
    const text = version?.data ?? ''
    if (text.length > MAX_BASE_CHARACTERS || (room -= text.length) < 0) return null
    const value: unknown = text ? JSON.parse(text) : undefined
    const stamp = version ? timestampOf(version) : 0n
    adopted ??= devicesIn(outbox)
    return baseText(stamp, value, op === 'patch' ? data : undefined, adopted) ?? null
  })
}

/** A takeover or an encryption brings writes under the id of another storage. They are this device's own too. */
function devicesIn({ writes, refused }: Outbox): string[] {
  const clients = new Set<string>()
  for (const { client } of writes) if (client) clients.add(client)
  for (const { write } of refused) if (write.client) clients.add(write.client)
  return [...new Set([...clients].map(deviceOf))]
}
