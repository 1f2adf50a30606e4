import { type Entry, stampOf, tombstone } from '../../core/entry.ts'
import { NS_PER_MS } from '../../core/env.ts'
import {
  type Changes,
  changesOf,
  countStanding,
  type Edit,
  edited,
  type Editor,
  FIRST_ROW_SLOT,
  floorFor,
  hasWrite,
  idRangesAround,
  idRangesIn,
  inDoubt,
  inexactAfter,
  isObject,
  isSame,
  joinEntries,
  lastAssignment,
  latestWithin,
  leavesOf,
  MAX_CHANGED_MEMBERS,
  MemberTree,
  mergedEntry,
  restampedVersion,
  type Stamped,
  type Version,
  versionIn,
  wholeStamp,
  withoutAdditions,
} from '../../core/members/members.ts'
import { crc32OfAscii } from '../../core/crc32.ts'
import { authorName } from '../entry-store.ts'
import { DEFAULT_TOMBSTONE_TTL_MS } from '../replication.ts'
import type { Delivered, Delivery, Write } from '../store.ts'
import { type StoredVersion, visible } from '../stored-version.ts'
import type { GroupContext } from './group-context.ts'
import { type Decided, type Hand, restamped, versionOf } from './outcome.ts'
import { ceilingOf } from './replaced.ts'

// Makes the entries of writes that change single members, and of the writes of offline clients.

/** An addition that is delivered within this time comes from a connected client. */
const FRESH_NS = 2000n * NS_PER_MS

/** Applies a local write to single JSON members of the stored entry; undefined if it replaces the whole entry. */
export function editedEntry(
  held: StoredVersion | undefined,
  write: Write,
  { data, next, by }: Decided,
  context: GroupContext,
): Entry | undefined {
  if (held === undefined) return undefined
  if (write.restated && held.entry.members !== undefined && data === held.entry.data) {
    return successor(held, versionIn(held.entry), next, context)
  }
  const edit = editOf(write, held)
  if (edit === undefined || !isObject(data)) return undefined
  const version = versionIn(held.entry)
  const changes = changesOf(version.object, data, edit)
  const floor = floorFor(version, changes)
  const stamp = next > floor ? next : floor + 1n
  const author = { origin: context.nodeId, by }
  const editor = editorOf({ stamp, author }, keyId(write, context), next, context)
  return successor(held, edited(version, changes, editor), stamp, context)
}

/** Returns the id that an idempotency key gives to a row; 0 for a write without one. */
export function keyId({ idempotencyKey: key, by, path }: Write, context: GroupContext): bigint {
  return key === undefined ? 0n : idOf(JSON.stringify([authorName(by), path, key]), context)
}

/** Returns the time before which rows may fold, and keys be forgotten. */
export function horizonAt(now: bigint, { tombstoneTtlMs }: GroupContext): bigint {
  return now - BigInt(tombstoneTtlMs ?? DEFAULT_TOMBSTONE_TTL_MS) * NS_PER_MS
}

export function idOf(text: string, { hash }: GroupContext): bigint {
  return BigInt.asIntN(64, BigInt(`0x${hash(text).slice(0, 16)}`))
}

function editorOf(
  { stamp, author }: Stamped,
  id: bigint,
  now: bigint,
  context: GroupContext,
): Editor {
  const source = `${context.nodeId} ${FIRST_ROW_SLOT + crc32OfAscii(context.epoch)!}`
  return { stamp, author, id, source, serial: now, horizon: horizonAt(now, context) }
}

/** The outcome of an offline client's write, and the entry to store, if there is one. */
type Outcome = readonly [Delivered['outcome'], Entry?]

/** Merges the write of an offline client with the stored entry. */
export function deliveredEntry(
  held: StoredVersion | undefined,
  delivery: Delivery,
  hand: Hand,
  context: GroupContext,
): Outcome {
  const { path, place, amounts, decide } = delivery
  const stored = held?.entry ?? tombstone(path, 0n, '')
  const version = versionIn(stored)
  const { whole } = version
  if (whole.stamp === hand.stamp && whole.author.origin === hand.origin) return ['known']
  const edit = held && editOf(delivery, held)
  const minted = hand.stamp + (delivery.setBack ?? 0n)
  const id = (edit ?? amounts) ? idOf(`${place?.outbox ?? hand.origin} ${minted}`, context) : 0n
  if (id !== 0n && hasWrite(version, { stamp: hand.stamp, author: hand, id })) return ['known']
  const now = context.clock.time()
  const stamp = amounts ? additionStamp(version, amounts, hand.stamp, now) : hand.stamp
  if (whole.stamp > stamp) return ['overruled']
  const editor = editorOf({ stamp, author: hand }, id, now, context)
  const names = [hand.origin, place?.outbox ?? hand.origin]
  const idRanges = (
    amounts ? idRangesAround(idRangesIn(version.pages), names, hand.stamp) : []
  ).filter(({ source }) => source !== editor.source)
  // A client delivers in order, so another node has settled this addition. Only at the ends is it sure to have counted.
  const range = idRanges.find(({ sender }) => sender === hand.origin)
  if (range) return [[range.first, range.last].includes(hand.stamp) ? 'known' : 'overruled']
  if (amounts && stored.data === null && visible(held) === undefined) {
    const outcome = whole.stamp === 0n ? 'written' : 'overruled'
    const mayWait = !delivery.isFiltered && version.members.size <= MAX_CHANGED_MEMBERS
    if (mayWait) return [outcome, waitingEntry(stored, amounts, editor)]
    if (outcome === 'overruled') return [outcome]
  }
  const data = decide(visible(held))
  if (data === undefined) return ['left']
  if (edit === undefined || !isObject(data))
    return wholeOutcome(held?.entry, versionOf(path, visible(held), data, hand), editor, context)
  const changes = changesOf(version.object, data, edit)
  const [outcome, next] = editOutcome(version, changes, editor)
  if (next === undefined) return [outcome]
  return [outcome, successor(held!, inDoubt(next, idRanges.length > 0 ? stamp : 0n), 0n, context)]
}

/** Dates a fresh addition after an assignment that a fast clock has dated in the future: that one was here first. */
function additionStamp(version: Version, amounts: Edit, stamp: bigint, now: bigint): bigint {
  const floor = floorFor(version, { set: [], added: addedBy(amounts) })
  return floor >= stamp && floor > now + NS_PER_MS && now - stamp < FRESH_NS ? floor + 1n : stamp
}

function addedBy(amounts: Edit): Changes['added'] {
  return leavesOf(amounts) as Changes['added']
}

/** Keeps an addition in a tombstone, since the entry may be on its way here. */
function waitingEntry(stored: Entry, amounts: Edit, editor: Editor): Entry {
  const [version, added] = [versionIn(stored), addedBy(amounts)]
  const tree = new MemberTree(version.object)
  for (const [key, amount] of added) tree.add(key, amount)
  const next = edited(version, { set: [], added, object: tree.text }, editor)
  return mergedEntry(stored.path, next, stampOf(stored) + 1n)
}

function wholeOutcome(
  held: Entry | undefined,
  entry: Entry,
  editor: Editor,
  { hash }: GroupContext,
): Outcome {
  if (held === undefined) return ['written', entry]
  const winner = joinEntries(held, entry, hash)
  if (winner === held) return ['overruled']
  if (winner.data !== null && isTooLate(versionIn(held), versionIn(winner), editor))
    return ['overruled']
  return [isOverwrittenIn(winner, entry) ? 'partly' : 'written', winner]
}

/** True if a later write has given another value to a member of the whole write `entry`. */
function isOverwrittenIn(merged: Entry, { data }: Entry): boolean {
  if (merged.members === undefined || !isObject(data)) return false
  const version = versionIn(merged)
  const [own, values] = [new MemberTree(data), withoutAdditions(version)]
  return [...version.members].some(([key, { assignment }]) => {
    const value = assignment && own.get(key)
    return value !== undefined && !isSame(value, values.get(key), data)
  })
}

/** True for a stocktake from behind the horizon that would leave its count in doubt for good. */
function isTooLate(before: Version, after: Version, { stamp, horizon }: Editor): boolean {
  return stamp < horizon && inexactAfter(before, after).length > 0
}

function editOutcome(version: Version, changes: Changes, editor: Editor): [Outcome[0], Version?] {
  const next = edited(version, changes, editor)
  const standing = countStanding(next, changes, editor)
  const isWhole = standing === changes.set.length + changes.added.length
  if ((standing === 0 && !isWhole) || isTooLate(version, next, editor)) return ['overruled']
  return [isWhole ? 'written' : 'partly', next]
}

/** Returns the JSON members that a write changes; undefined if the write must replace the whole entry. */
function editOf(
  { edit }: Pick<Write, 'edit'>,
  { entry, visibleEntry }: StoredVersion,
): Edit | undefined {
  return edit && visibleEntry === undefined && isObject(entry.data) ? edit(entry) : undefined
}

/** Builds the entry that replaces `held`. Its timestamp is newer than that of `held`, and not below `least`. */
function successor(
  held: StoredVersion,
  version: Version,
  least: bigint,
  { clock }: GroupContext,
): Entry {
  const floor = ceilingOf(held)
  const entry = mergedEntry(held.entry.path, version, least > floor ? least : floor + 1n)
  clock.observe(stampOf(entry))
  // A stamp of this node's own clock overrules nothing, and must stay open to correction.
  const overrules = clock.isAhead(stampOf(entry)) && (least <= floor || stampOf(entry) > clock.mark)
  return overrules ? { ...entry, overrules } : entry
}

/**
 * Makes the entry that beats `earlier`, a future-dated version of this node that `held` has replaced. Returns undefined
 * if merging that version undoes no assignment.
 */
export function reassertedEntry(
  held: StoredVersion,
  earlier: Entry,
  context: GroupContext,
): Entry | undefined {
  const { clock, hash, nodeId } = context
  const { data, by } = held.entry
  const stamp = held.replaced!.own!.stamp + 1n
  if (earlier.members === undefined || (clock.isAhead(wholeStamp(earlier)) && !held.entry.members))
    return { ...restamped(held.entry, stamp), overrules: true }
  if (!isObject(data)) return undefined
  const entry = joinEntries(held.entry, earlier, hash)
  const version = versionIn(entry)
  const assigned = latestWithin(version, ({ assignment }) => assignment?.stamp ?? 0n)
  // Spare a count that differs only by additions: setting it in the future would erase those of other nodes.
  const set = changesOf(version.object, data, new Map()).set.filter(
    (key) =>
      clock.isAhead(assigned.get(key) ?? 0n) || clock.isAhead(lastAssignment(version, key).stamp),
  )
  if (set.length === 0) return undefined
  const [tree, own] = [new MemberTree(version.object), new MemberTree(data)]
  for (const key of set) tree.set(key, own.get(key))
  const editor = editorOf({ stamp, author: { origin: nodeId, by } }, 0n, stamp, context)
  const next = edited(version, { set, added: [], object: tree.text }, editor)
  return successor({ ...held, entry }, next, 0n, context)
}

/**
 * Corrects the timestamps of an entry's JSON members after a clock error. Those above `floor` are shifted, so that the
 * newest becomes `stamp`. Returns undefined if the members have no timestamps of their own.
 */
export function restampedMembers(entry: Entry, floor: bigint, stamp: bigint): Entry | undefined {
  return (
    entry.members &&
    mergedEntry(entry.path, restampedVersion(versionIn(entry), floor, stamp), stamp)
  )
}
