import { crc32 } from 'node:zlib'
import { compareVersions, type Entry, type Hash } from '../../../core/entry.ts'
import { isMergedOrigin, mergeMetadataFault } from '../../../core/merge/merge.ts'
import type { Store } from '../../../store/store.ts'

// An export can carry the record of each entry's patches and additions, as `"members":"CHECKSUM.BASE64"`. An import
// then merges as a link does. A line without it is a flat copy, which can only replace an entry whole.

/** The merge metadata is valid only for the data and times that it was exported with. */
function checksumOf({ created, updated, origin, data }: Entry): string {
  return crc32(`${created} ${updated} ${origin} ${data!.trim()}`).toString(16)
}

/** Formats the field `members` of a line, with its comma; empty for an entry that was written whole. */
export function mergeMetadataJson(entry: Entry): string {
  if (entry.members === undefined) return ''
  return `,"members":"${checksumOf(entry)}.${Buffer.from(entry.members).toString('base64')}"`
}

/**
 * Attaches the exported merge metadata to an imported entry. An entry whose line was edited stays a flat copy.
 * @throws TypeError if the metadata is damaged
 */
export function withExportedMergeMetadata(entry: Entry, text: string | undefined): Entry {
  const [checksum, base64 = ''] = text?.split('.') ?? []
  if (checksum === undefined || checksum !== checksumOf(entry)) return entry
  const members = new Uint8Array(Buffer.from(base64, 'base64'))
  const merged = Object.assign({}, entry, { members })
  const fault = mergeMetadataFault(merged)
  if (fault !== undefined) throw new TypeError(`'members' is damaged: ${fault}`)
  return merged
}

/** Finds the flat copies that would erase patches or additions of the store, which they may never have seen. */
export async function erasingCopies(entries: readonly Entry[], store: Store, hash: Hash) {
  const erasing = new Set<Entry>()
  for (const entry of entries) {
    if (entry.members !== undefined || !isMergedOrigin(entry.origin)) continue
    const stored = await store.newest(entry.path)
    if (stored?.members === undefined || stored.data === null || stored.origin === entry.origin)
      continue
    if (compareVersions(entry, stored, hash) > 0) erasing.add(entry)
  }
  return erasing
}
