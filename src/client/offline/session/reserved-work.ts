import { isFull, isReused } from '../error.ts'
import type { UnmovedFile } from '../files/device-files.ts'
import type { OfflineHost } from '../host.ts'
import { tellTabs } from '../outbox/outbox.ts'
import { type Outgoing, unsentIn, WRITE_TABLES } from '../outbox/outbox-store.ts'
import { queuedClaims } from '../outbox/references.ts'
import type { Queue } from '../outbox/sender.ts'
import { isOfDevice, ownerOf, reservedFor } from './storage-map.ts'
import type { Storages } from './storages.ts'
import { type Takeover, takeOver } from './takeover.ts'
import type { UserStorage } from './user-storage.ts'

/** The most takeovers in one move, while a tab that has not heard of it keeps writing. */
const MAX_PASSES = 3

export interface Move {
  /** True if the user's own storage may have changed. */
  hasChanged: boolean
  /** The temporary storages that still have unsent work, for lack of room or after a clash of timestamps. */
  readonly unmoved: Queue[]
  /** The unsent files of those storages. */
  readonly files: UnmovedFile[]
  /** The error for which something stays behind. */
  failure?: unknown
}

/** Moves all that a user's temporary storages have into their own. It may be interrupted and repeated at any step. */
export async function moveReserved(
  { platform, device }: OfflineHost,
  storages: Storages,
  into: UserStorage,
  how: Pick<Takeover, 'withStep'>,
): Promise<Move> {
  const move: Move = { hasChanged: false, unmoved: [], files: [] }
  const moveFrom = async (from: UserStorage): Promise<void> => {
    // In this order, a reuse by a tab without the lock either shows in the map, or fails the transactions below.
    await from.storage.open()
    if (await from.isEmpty()) return
    const map = await storages.readMap()
    if (!reservedFor(map, into.name).includes(from.name)) return
    const [taker, isDevice] = [ownerOf(map, into.name), device && isOfDevice(map, into.name)]
    const takeover = { platform, author: undefined, taker, isDevice, takesAll: true, ...how }
    move.hasChanged = true
    try {
      for (let pass = 0; pass < MAX_PASSES; pass++) {
        if ((await takeOver(from.storage, into.storage, takeover)) === 0) break
        tellTabs(platform, into.name)
      }
      await from.recycleInto(into)
    } catch (error) {
      if (!isReused(error)) move.failure ??= error
    }
    if ((await from.storage.read(WRITE_TABLES, unsentIn)) === 0) return
    // In this order, the check of the client record covers the rows too.
    const rows = await from.files.rows()
    const outgoing = await from.writes.outgoing()
    const queued = queuedFiles(outgoing)
    move.unmoved.push({ store: from.writes, outgoing })
    for (const row of rows.filter(({ isUnsent }) => isUnsent))
      move.files.push({ store: from.files, row, isAhead: queued.has(row.file.$file) })
  }
  await storages.saveNamedTokens()
  for (const name of reservedFor(await storages.readMap(), into.name)) {
    try {
      const from = storages.named(name)
      if (!(await from.isEmpty())) await storages.exclusively(() => moveFrom(from))
    } catch (error) {
      // Only an empty storage is reused, or needs room to open.
      if (!isReused(error) && !isFull(error)) move.failure ??= error
    }
  }
  return move
}

/** True if a move has failed for anything but files, which the sync state counts. Ask once no write is pending. */
export function hasLeftUnlisted({ failure, unmoved, files }: Move): boolean {
  const hasRefused = unmoved.some(({ outgoing }) => outgoing.refused.length > 0)
  return failure !== undefined && (hasRefused || files.length === 0)
}

function queuedFiles({ writes, refused }: Outgoing): Set<string> {
  const claims = queuedClaims([...writes, ...refused.map(({ write }) => write)])
  return new Set(Array.from(claims.values(), ({ reference }) => reference.$file))
}
