import { withAuthor } from '../author.ts'
import { crc32 } from '../crc32.ts'
import { compareVersions, type Entry, type Hash, stampOf } from '../entry.ts'
import { messageOf } from '../errors.ts'
import { packMembers, unpackMembers } from './codec.ts'
import { dataOf, join, lastWrite, type Member, type Version } from './version.ts'

// An entry with members is an ordinary version too: it has the data that readers see, a stamp above all that went into
// it, and an origin made of the checksum of its members. So digests, ETags and peers that know only whole versions need
// no rule of their own. Such a peer drops the members; the origin tells its flat copy from a whole write.

/** The most changed members of an entry, and the most bytes of their record. Beyond either it becomes a flat copy. */
export const MAX_CHANGED_MEMBERS = 1024
const MAX_MEMBERS_BYTES = 256 * 1024

const MERGED_ORIGIN = /^merged\.[0-9a-z]{6}$/

const NO_MEMBERS: ReadonlyMap<string, Member> = new Map()

/** The entries that were unpacked last: one commit looks at the same few several times. */
const recent: (readonly [Entry, Version])[] = []
const RECENT = 4

/** The whole write and the changed members of any entry. */
export function versionIn(entry: Entry): Version {
  if (entry.members === undefined) {
    const { created, data: text, origin, by, via } = entry
    const whole = { created, text, stamp: stampOf(entry), author: { origin, by, via } }
    return { whole, members: NO_MEMBERS }
  }
  const found = recent.find(([known]) => known === entry)
  if (found !== undefined) return found[1]
  const version = unpackMembers(entry)
  if (recent.unshift([entry, version]) > RECENT) recent.pop()
  return version
}

/**
 * Builds the entry that stores the result of a field-by-field merge.
 * @param stamp the entry's update timestamp; at least the highest timestamp in `version`
 */
export function mergedEntry(path: string, version: Version, stamp: bigint): Entry {
  const members = packMembers(version, stamp)
  const fits = version.members.size <= MAX_CHANGED_MEMBERS && members.length <= MAX_MEMBERS_BYTES
  const entry = {
    path,
    created: version.whole.created,
    updated: stamp,
    origin: `merged.${(crc32(members) >>> 1).toString(36).padStart(6, '0')}`,
    data: dataOf(version),
    ...(fits && { members }),
  }
  return withAuthor(entry, lastWrite(version).author)
}

/** True of the origin of an entry with members, or of its flat copy. */
export function isMergedOrigin(origin: string): boolean {
  return MERGED_ORIGIN.test(origin)
}

/** Merges two versions. Returns the one that includes the other (`held` if they are equal), or else a new entry. */
export function joinEntries(held: Entry, offered: Entry, hash: Hash): Entry {
  const isNewer = compareVersions(offered, held, hash) > 0
  const newer = isNewer ? offered : held
  const older = isNewer ? held : offered
  if (newer.members === undefined) return isFlatCopy(newer, older) ? older : newer
  if (older.members === undefined && !isWholeWrite(older, newer)) return newer
  const version = join(versionIn(newer), versionIn(older))
  const stamp = stampOf(newer)
  if (equalBytes(packMembers(version, stamp), newer.members)) return newer
  const joined = mergedEntry(held.path, version, stamp + 1n)
  return newer.overrules ? { ...joined, overrules: true } : joined
}

function isFlatCopy(copy: Entry, of: Entry): boolean {
  if (of.members === undefined || (copy.data === null) !== (of.data === null)) return false
  return copy.origin === of.origin && stampOf(copy) === stampOf(of)
}

/** False if an entry without members may be a copy of an earlier state of `merged`, which it must not overwrite. */
function isWholeWrite(entry: Entry, merged: Entry): boolean {
  // Peers of the pivot protocol drop the origin of a copy too.
  if (entry.origin === '' || isMergedOrigin(entry.origin)) return false
  // A delete by a rule has stamp and origin of what it deletes, and loses to any later change.
  const { stamp, author } = versionIn(merged).whole
  return stampOf(entry) !== stamp || entry.origin !== author.origin
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at])
}

/** The stamp of the last whole write. Deletes are compared with it, so a member change resurrects nothing. */
export function wholeStamp(entry: Entry): bigint {
  return entry.members === undefined ? stampOf(entry) : versionIn(entry).whole.stamp
}

/** The origin of the last whole write. */
export function wholeOrigin(entry: Entry): string {
  return entry.members === undefined ? entry.origin : versionIn(entry).whole.author.origin
}

/** The origin of the write that gave the entry its stamp; `merged.…` if the stamp comes from a merge. */
export function stampOrigin(entry: Entry): string {
  if (entry.members === undefined) return entry.origin
  const { stamp, author } = lastWrite(versionIn(entry))
  return stamp === stampOf(entry) ? author.origin : entry.origin
}

/** Validates the member metadata of a peer's entry with valid data. Returns the reason if it is invalid. */
export function membersFault(entry: Entry): string | undefined {
  if (entry.members === undefined) return undefined
  if (entry.members.length > MAX_MEMBERS_BYTES) return 'its members are too large'
  try {
    const version = versionIn(entry)
    return dataOf(version) === entry.data ? undefined : 'its members do not add up to its data'
  } catch (error) {
    return messageOf(error)
  }
}
