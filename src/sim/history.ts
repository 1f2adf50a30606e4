import {
  compareVersions,
  type Entry,
  fingerprint,
  isTombstone,
  timestampOf,
} from '../core/entry.ts'
import { wholeOrigin } from '../core/merge/merge.ts'
import { matches } from '../core/path.ts'
import { JOINED, type StoredVersion, visible } from '../store/stored-version.ts'
import type { Change, Commit } from '../store/store.ts'
import { RequestedDeletes } from './requested-deletes.ts'
import { Contacts } from './contacts.ts'
import { sha256, wallNs } from './env.ts'
import { LostDeletes } from './lost-deletes.ts'
import { say } from './say.ts'
import { isSame, newestOn, type HistoryOptions, type Published, type Witness } from './witness.ts'
import type { World } from './world.ts'

/** The original of a version whose timestamp was lowered after a clock correction, and when that happened. */
interface Restamp {
  readonly from: Entry
  readonly to: Entry
  readonly atMs: number
}

/**
 * Records all writes and acknowledgements of a simulation, and checks durability and ordering against them. For each
 * path it keeps a "floor": the newest acknowledged version that must not be lost.
 */
export class History {
  readonly #world: World
  readonly #areConnected: NonNullable<HistoryOptions['together']>
  readonly #tombstoneTtlMs: number
  readonly #witnesses: Witness[] = []
  /** Fingerprints of all versions that any node has written. */
  readonly #written = new Set<string>()
  readonly #paths = new Set<string>()
  readonly #floors = new Map<string, Entry>()
  /** The latest versions that each node has announced to its listeners, by path. */
  readonly #published = new Map<string, Map<string, Published>>()
  /** For each node and path, the newest version whose timestamp the node has corrected. */
  readonly #restamped = new Map<string, Map<string, Restamp>>()
  /** Fingerprints of the versions that have reached a node other than their writer. */
  readonly #replicated = new Set<string>()
  /** Fingerprints of writes that first reached a peer after a newer delete. They may undo a purged delete. */
  readonly #late = new Set<string>()
  readonly #lostDeletes = new LostDeletes()
  readonly #requested = new RequestedDeletes()
  readonly #contacts = new Contacts()
  /** Fingerprints of the old versions that came back with a restored disk. */
  readonly #restored = new Set<string>()
  /** For each node that is purging tombstones right now, all path patterns that it has ever replicated. */
  readonly #collecting = new Map<string, readonly string[] | undefined>()
  #acknowledged = 0

  constructor(
    world: World,
    { together = () => true, tombstoneTtlMs = Infinity }: HistoryOptions = {},
  ) {
    this.#world = world
    this.#areConnected = together
    this.#tombstoneTtlMs = tombstoneTtlMs
  }

  get acknowledged(): number {
    return this.#acknowledged
  }

  /** For each path, the newest acknowledged version that must not be lost. */
  get floors(): ReadonlyMap<string, Entry> {
    return this.#floors
  }

  join(witness: Witness): void {
    this.#witnesses.push(witness)
    this.#published.set(witness.name, new Map())
    this.#restamped.set(witness.name, new Map())
  }

  /** Copies a node's recorded history to a second node that was cloned from its disk. */
  cloned(original: Witness, twin: Witness): void {
    this.#expectDueTombstones(twin)
    for (const [path, published] of this.#published.get(original.name)!) {
      const stored = twin.disk.record(path)
      if (stored === undefined) continue
      this.#published.get(twin.name)!.set(path, published)
      this.#restored.add(fingerprint(stored.entry, sha256))
    }
  }

  /** Records a client's request to delete a path. */
  deleting({ name }: Witness, path: string): void {
    this.#requested.delete(name, path)
  }

  /** Tells the checker to expect the tombstones that a restarted node writes to finish a range delete. */
  #expectDueTombstones({ name, disk }: Witness): void {
    for (const path of disk.dueTombstones) this.#requested.delete(name, path)
  }

  /** Checks and records a commit that a node has announced to its listeners. */
  committed(witness: Witness, { changes }: Commit): void {
    const last = new Map<string, Change>()
    for (const change of changes) {
      const { entry, from, seq } = change
      const by = from === '' ? '' : ` from ${from}`
      this.#world.note(`${witness.name} has ${say(entry)}, number ${seq}${by}`)
      if (change.from === '') this.#recordWrite(witness, change.entry, last.get(entry.path)?.entry)
      else if (from === JOINED) this.#written.add(fingerprint(entry, sha256))
      else if (!this.#written.has(fingerprint(change.entry, sha256))) {
        this.#fail(
          'invention',
          witness,
          `took in a version that nobody wrote: ${say(change.entry)}`,
        )
      }
      this.#lostDeletes.has(witness.name, entry)
      last.set(entry.path, change)
    }
    for (const change of last.values()) {
      this.#noteContact(witness, change)
      this.#noteLate(witness, change)
      this.#checkShown(witness, change.entry, change.after)
      if (change.entry.origin !== witness.id)
        this.#replicated.add(fingerprint(change.entry, sha256))
    }
  }

  /** Records writes that reached a node's disk, but were never published to its listeners because it crashed. */
  kept(witness: Witness, records: readonly StoredVersion[]): void {
    const published = this.#published.get(witness.name)!
    for (const { entry, from } of records) {
      if (from === '') this.#recordWrite(witness, entry)
      else if (from === JOINED) this.#written.add(fingerprint(entry, sha256))
      this.#lostDeletes.has(witness.name, entry)
      const shown = published.get(entry.path)?.shown
      const older = shown !== undefined && compareVersions(entry, shown, sha256) < 0
      published.set(entry.path, { newest: entry, shown: older ? undefined : shown })
    }
    this.#requested.ended(witness.name)
    this.#expectDueTombstones(witness)
    const remembered = this.#collecting.get(witness.name)
    if (remembered !== undefined) this.collected(witness, remembered)
  }

  /**
   * Checks that an acknowledged write is on disk, and records that it must not be lost.
   * @param sinceMs the time at which the write began
   */
  acknowledgedWrite(witness: Witness, entry: Entry, sinceMs: number): void {
    this.#acknowledged++
    const stored = witness.disk.record(entry.path)?.entry
    // If the write was restamped before its answer, the guarantee applies to the new version.
    const restamp = this.#restamped.get(witness.name)!.get(entry.path)
    const moved = restamp && restamp.atMs >= sinceMs
    if (stored && moved && compareVersions(entry, restamp.from, sha256) <= 0) entry = stored
    if (stored === undefined || compareVersions(stored, entry, sha256) < 0) {
      this.#fail('durability', witness, `acknowledged ${say(entry)}, its disk has ${say(stored)}`)
    }
    const floor = this.#floors.get(entry.path)
    if (!floor || compareVersions(entry, floor, sha256) > 0) this.#floors.set(entry.path, entry)
  }

  /** Returns a write with its lowered timestamp, if its node has corrected that since `sinceMs`. */
  corrected({ name }: Witness, entry: Entry, sinceMs: number): Entry {
    const restamp = this.#restamped.get(name)!.get(entry.path)
    const isLowered =
      restamp && restamp.atMs >= sinceMs && timestampOf(restamp.to) < timestampOf(entry)
    return isLowered ? { ...restamp.to, data: entry.data } : entry
  }

  /** Checks a read against the node's disk. */
  read(witness: Witness, path: string, entry: Entry | undefined): void {
    if (entry && !this.#written.has(fingerprint(entry, sha256)))
      this.#fail('integrity', witness, `served ${say(entry)}, which nobody wrote`)
    const durable = visible(witness.disk.record(path))
    const same = entry === undefined ? durable === undefined : durable !== undefined
    if (!same || (entry && compareVersions(entry, durable!, sha256) !== 0)) {
      this.#fail('reads', witness, `read ${say(entry)} at ${path}, its disk has ${say(durable)}`)
    }
  }

  /** Records that a node's disk was wiped or rolled back. Writes that only it had may now be missing. */
  lost(witness: Witness): void {
    this.#expectDueTombstones(witness)
    this.#contacts.lost(witness.name)
    // A restored copy may also bring back versions that were collected or lost earlier.
    for (const path of this.#paths) this.#resetToDisk(witness, path)
    for (const [path, floor] of this.#floors) this.#acceptLoss(path, floor)
  }

  /** Runs the callback `lose`, which erases a node's latest writes. Later checks tolerate the resulting loss. */
  lostTail(witness: Witness, lose: () => void): void {
    const stored = (path: string): Entry | undefined => witness.disk.record(path)?.entry
    const before = [...this.#paths].map((path) => [path, stored(path)] as const)
    lose()
    this.#expectDueTombstones(witness)
    for (const [path, entry] of before) {
      const left = stored(path)
      if (entry === undefined ? left === undefined : isSame(left, entry)) continue
      this.#resetToDisk(witness, path)
      const floor = this.#floors.get(path)
      if (floor === undefined) continue
      // A tombstone written and collected within the tail is lost too.
      const had = entry
        ? compareVersions(entry, floor, sha256) >= 0
        : this.#lostDeletes.reached(witness.name, floor)
      if (had) this.#acceptLoss(path, floor)
    }
  }

  /** Makes the checker expect the version of `path` that is left on a node's disk after data loss. */
  #resetToDisk(witness: Witness, path: string): void {
    const published = this.#published.get(witness.name)!
    const newest = published.get(path)?.newest
    const stored = witness.disk.record(path)
    if (newest && !isSame(stored?.entry, newest)) this.#lostDeletes.lose(witness.name, newest)
    if (stored === undefined) published.delete(path)
    else {
      published.set(path, { newest: stored.entry, shown: visible(stored) })
      this.#restored.add(fingerprint(stored.entry, sha256))
    }
  }

  /** Stops requiring the acknowledged write `floor` to survive, if it is gone from all simulated disks. */
  #acceptLoss(path: string, floor: Entry): void {
    const newest = newestOn(this.#witnesses, path)
    if (newest === undefined) this.#floors.delete(path)
    else if (!this.#witnesses.some(({ disk }) => isSame(disk.record(path)?.entry, floor)))
      this.#floors.set(path, newest)
  }

  /** Checks that some disk has each acknowledged write, or a newer version of its path. */
  checkNothingLost(): void {
    for (const [path, floor] of this.#floors) {
      const newest = newestOn(this.#witnesses, path)
      // A delete is complete if no disk has any version of the path.
      if (newest === undefined && isTombstone(floor)) continue
      if (newest === undefined || compareVersions(newest, floor, sha256) < 0) {
        if (this.#isCollected(path, floor)) continue
        this.#world.fail('loss', `acknowledged ${say(floor)} is gone, there is ${say(newest)}`)
      }
    }
  }

  /**
   * Records whether a node is purging tombstones.
   * @param remembered all path patterns that the node has ever replicated; undefined if the node is not purging
   */
  collecting({ name }: Witness, remembered: readonly string[] | undefined): void {
    this.#collecting.set(name, remembered)
  }

  /**
   * Records the tombstones that a node has just purged.
   * @param remembered the path patterns that the node has ever replicated
   */
  collected(witness: Witness, remembered: readonly string[]): void {
    this.#collecting.delete(witness.name)
    for (const [path, { newest }] of this.#published.get(witness.name)!) {
      if (!isTombstone(newest) || witness.disk.record(path) !== undefined) continue
      this.#contacts.collected(witness.name, newest)
      if (remembered.some((key) => matches(key, path))) continue
      this.#published.get(witness.name)!.delete(path)
      const floor = this.#floors.get(path)
      if (floor === undefined || compareVersions(floor, newest, sha256) > 0) continue
      this.#acceptLoss(path, floor)
    }
  }

  /** Records that an operator has accepted or discarded a version of the path. Earlier writes may now be missing. */
  decided(path: string): void {
    for (const published of this.#published.values()) published.delete(path)
    this.#floors.delete(path)
    this.#requested.decided(path)
  }

  /** True if the acknowledged version `floor` may be missing, because a later delete's tombstone was purged. */
  #isCollected(path: string, floor: Entry): boolean {
    // An expired tombstone is collected without waiting, so old disks may bring the entry back.
    if (isTombstone(floor) && this.#isExpired(floor)) return true
    const collectors = this.#witnesses.filter((witness) => {
      const newest = this.#published.get(witness.name)!.get(path)?.newest
      if (newest === undefined || !isTombstone(newest)) return false
      const reached = compareVersions(newest, floor, sha256) >= 0
      const stored = witness.disk.record(path)?.entry
      const older =
        stored !== undefined &&
        isTombstone(stored) &&
        this.#contacts.hasCollected(witness.name, path)
      return reached && (stored === undefined || older)
    })
    if (collectors.length === 0) return false
    const published = (name: string): Entry => this.#published.get(name)!.get(path)!.newest
    if (collectors.some(({ name }) => this.#isExpired(published(name)))) return true
    const holders = this.#witnesses.filter((witness) => this.#isHolder(witness, path))
    const knew = (by: Witness, holder: Witness): boolean =>
      this.#areConnected(by, holder, path) && this.#contacts.knewOf(by.name, holder.name, path)
    // A node waits only for its own peers, and one of them may have lost its disk before relaying the delete.
    const onTheWay = holders.every(
      (holder) =>
        this.#lostDeletes.reached(holder.name, floor) ||
        !collectors.some((collector) => knew(collector, holder)),
    )
    if (onTheWay && this.#lostDeletes.explain(floor)) return true
    return collectors.some((collector) =>
      holders.every(
        (holder) =>
          !this.#areConnected(collector, holder, path) ||
          (collector.disk.losses > 0 && !knew(collector, holder)),
      ),
    )
  }

  /**
   * True if the node stores a replicated entry at `path`, so that peers must keep their tombstones of that path. An
   * entry restored from a backup does not count, since peers can't know of it.
   */
  #isHolder(witness: Witness, path: string): boolean {
    const stored = witness.disk.record(path)?.entry
    if (stored === undefined || isTombstone(stored) || this.#isUnreplicated(witness, stored))
      return false
    return !this.#restored.has(fingerprint(stored, sha256))
  }

  /** Records that the sender and the receiver of a change know each other as peers. */
  #noteContact(witness: Witness, { entry, from }: Change): void {
    if (from === '') return
    for (const giver of this.#witnesses) {
      if (giver.id !== from) continue
      this.#contacts.met(witness.name, giver.name)
      const newest = this.#published.get(giver.name)!.get(entry.path)?.newest
      const has = newest !== undefined && compareVersions(newest, entry, sha256) >= 0
      if (has) this.#contacts.met(giver.name, witness.name)
    }
  }

  /** True for a tombstone past its time to live. */
  #isExpired(entry: Entry): boolean {
    if (this.#tombstoneTtlMs === Infinity) return false
    return timestampOf(entry) <= wallNs(this.#world.nowMs - this.#tombstoneTtlMs)
  }

  /** True if the version has not left the node that wrote it. */
  #isUnreplicated({ id }: Witness, entry: Entry): boolean {
    return entry.origin === id && !this.#replicated.has(fingerprint(entry, sha256))
  }

  /**
   * Exempts late writes from the check that deleted entries stay deleted. A write is late if its node was offline until
   * the path's tombstone was purged. Skerry keeps such a write, even though that undoes the delete.
   */
  #noteLate(witness: Witness, { entry, from }: Change): void {
    // A late delete brings nothing back, so it needs no exemption.
    if (isTombstone(entry)) return
    const print = fingerprint(entry, sha256)
    const fresh = !this.#replicated.has(print) || this.#isWriterUnaware(entry)
    if (entry.origin === from && fresh && this.#isDeleted(entry)) this.#late.add(print)
    const published = this.#published.get(witness.name)!
    const newest = published.get(entry.path)?.newest
    if (!this.#late.has(print) || newest === undefined || !isTombstone(newest)) return
    if (compareVersions(entry, newest, sha256) >= 0) return
    published.delete(entry.path)
    const floor = this.#floors.get(entry.path)
    if (floor === undefined) return
    // The deleted version no longer has to survive, even if the delete was never acknowledged.
    const deleted = isTombstone(floor) || compareVersions(newest, floor, sha256) > 0
    if (deleted) this.#floors.set(entry.path, entry)
  }

  /** True if `entry` may undo a delete: it is a long-delayed write, and the node has purged the tombstone. */
  cameLate(witness: Witness, entry: Entry): boolean {
    return (
      this.#contacts.hasCollected(witness.name, entry.path) &&
      this.#late.has(fingerprint(entry, sha256))
    )
  }

  /** True if the node's latest known version of the path is a tombstone. */
  knewDeleted({ name }: Witness, path: string): boolean {
    const newest = this.#published.get(name)!.get(path)?.newest
    return newest !== undefined && isTombstone(newest)
  }

  /** True if the node that wrote `entry` may be unaware that the write has been replicated to a peer. */
  #isWriterUnaware({ origin, path }: Entry): boolean {
    const writers = this.#witnesses.filter(({ id }) => id === origin)
    return writers.some((writer) => writer.disk.losses > 0 || !writer.knowsAcknowledged(path))
  }

  /** True if any node has a tombstone newer than this version. */
  #isDeleted(entry: Entry): boolean {
    return [...this.#published.values()].some((published) => {
      const newest = published.get(entry.path)?.newest
      return newest && isTombstone(newest) && compareVersions(newest, entry, sha256) > 0
    })
  }

  /** Records a write made on this node. `inCommit` is the path's previous version, if the same commit wrote it. */
  #recordWrite(witness: Witness, entry: Entry, inCommit?: Entry): void {
    this.#written.add(fingerprint(entry, sha256))
    this.#paths.add(entry.path)
    const published = this.#published.get(witness.name)!
    const before = inCommit ?? published.get(entry.path)?.newest
    this.#moveFloor(entry, before)
    if (before === undefined || compareVersions(entry, before, sha256) > 0) {
      // Only clients and operators may cause a delete; never an error or absence at a peer.
      const again = before !== undefined && isTombstone(before) && before.origin === entry.origin
      if (isTombstone(entry) && !again && !this.#requested.done(witness.name, entry.path)) {
        this.#fail('absence', witness, `deleted what nobody asked it to: ${say(entry)}`)
      }
      // A later change in the same commit may restamp this one.
      published.set(entry.path, { newest: entry, shown: published.get(entry.path)?.shown })
      return
    }
    // The same data with a lower timestamp means that the node has corrected its clock.
    if (entry.data !== before.data || wholeOrigin(before) !== wholeOrigin(entry)) return
    if (this.#restored.has(fingerprint(before, sha256)))
      this.#restored.add(fingerprint(entry, sha256))
    // A delete restamped again in the same commit still counts as the requested one.
    published.set(entry.path, { newest: entry, shown: undefined })
    const restamped = this.#restamped.get(witness.name)!
    const earlier = restamped.get(entry.path)?.from
    // Keep the highest original, since a write may be answered only after several restamps.
    const first = earlier && compareVersions(earlier, before, sha256) > 0
    restamped.set(entry.path, {
      from: first ? earlier : before,
      to: entry,
      atMs: this.#world.nowMs,
    })
  }

  /** Requires `entry` to survive in place of its original, if a clock correction has lowered its timestamp. */
  #moveFloor(entry: Entry, before: Entry | undefined): void {
    const floor = this.#floors.get(entry.path)
    if (floor === undefined || compareVersions(entry, floor, sha256) >= 0) return
    const knew = before !== undefined && compareVersions(before, floor, sha256) >= 0
    if (knew && floor.origin === entry.origin) this.#floors.set(entry.path, entry)
  }

  /** Checks that a version announced to listeners is on disk, and not older than the path's previous version. */
  #checkShown(witness: Witness, entry: Entry, after: Entry | undefined): void {
    const durable = witness.disk.record(entry.path)?.entry
    if (durable === undefined || compareVersions(durable, entry, sha256) !== 0) {
      this.#fail('feed', witness, `told of ${say(entry)}, its disk has ${say(durable)}`)
    }
    const published = this.#published.get(witness.name)!
    const { newest, shown: before } = published.get(entry.path) ?? {}
    const older = newest !== undefined && compareVersions(entry, newest, sha256) < 0
    // After a tombstone is collected, an older one may arrive from another peer.
    const forgotten = isTombstone(entry) && this.#contacts.hasCollected(witness.name, entry.path)
    if (forgotten && older) return
    if (older) {
      this.#fail('order', witness, `replaced ${say(newest)} by ${say(entry)}`)
    }
    if (after && before && compareVersions(after, before, sha256) < 0) {
      this.#fail('tombstones', witness, `showed ${say(before)} and then ${say(after)}`)
    }
    const shown = after ?? (isTombstone(entry) ? entry : before)
    published.set(entry.path, { newest: entry, shown })
  }

  #fail(rule: string, witness: Witness, message: string): void {
    this.#world.fail(rule, `${witness.name} ${message}`)
  }
}
