import type { Packed, Visible } from '../../../core/hash-tree.ts'
import { lastSegment } from '../../../core/path.ts'
import type { Value } from '../../../core/value.ts'
import { type Entry, timestampOf } from '../../entry.ts'

/** A confirmed write of this device, and the last node that was known to have it. */
export type OwnWrite = readonly [kind: string, stamp: string, data: string, node: string]

/** A device's version of a path: its data as JSON text, or null if it is deleted. */
export interface Version extends Visible, Pick<Entry, 'pending' | 'refused'> {
  /** The id of the node that sent this version; empty if that is unknown. */
  readonly node: string
  /** The time at which a node last reported this version, by the device's clock. */
  atMs: number
  /** True if a node's `readList` filter keeps the entry out of lists. */
  readonly isUnlisted?: boolean
  /** The last writes of this device that `data` includes, oldest first. */
  own?: readonly OwnWrite[] | undefined
  /**
   * `deleted`: a node has reported or acknowledged this delete, whereas other tombstones only hide a missing entry.
   * `missing`: a lone node that has lost nothing no longer lists the entry, so it was deleted at an unknown time.
   * `computed`: the device has applied its patch or addition to a version that may have been outdated.
   * `raw`: the data of the device's own set, which a write filter may have changed.
   */
  mark?: 'deleted' | 'missing' | 'computed' | 'raw' | undefined
}

/** Orders the versions of a path: by their timestamps, and a delete after a write with the same timestamp. */
export function rankOf(version: Visible | undefined): bigint {
  return version === undefined ? -1n : 2n * timestampOf(version) + (version.data === null ? 1n : 0n)
}

/** True if the version includes a write of this device that it has not read back from the node. */
export function isUnread({ mark }: Version): boolean {
  return mark === 'computed' || mark === 'raw'
}

export function isListed({ data, isUnlisted }: Version): boolean {
  return data !== null && !isUnlisted
}

export function deletion(path: string, timestamp: bigint, node: string, atMs: number): Version {
  return { path, created: 0n, updated: timestamp, data: null, node, atMs }
}

export function unpacked(parts: [...Packed, ...unknown[]], node: string, atMs: number): Version {
  const [path, created, updated, data] = parts
  return { path, created: BigInt(created), updated: BigInt(updated), data, node, atMs }
}

/** Reads a version from the fields of an entry's JSON. */
export function versionIn(
  fields: ReadonlyMap<string, string>,
  node: string,
  atMs: number,
): Version {
  const [path, ...rest] = ['path', 'created', 'updated', 'data'].map((name) => fields.get(name))
  return unpacked([JSON.parse(path!), ...rest] as Packed, node, atMs)
}

const converted = new WeakMap<Entry, Version>()

/** Makes versions from the value of a watch. Parsing has rounded its long numbers. */
export function versionsOf(value: Value, node: string, atMs: number): Version[] {
  return [value ?? []].flat().map((entry) => {
    const known = converted.get(entry)
    if (known?.node === node) return known
    const { path, created, updated } = entry
    const data = JSON.stringify(entry.data)
    const version = { path, created, updated, data, node, atMs }
    converted.set(entry, version)
    return version
  })
}

export function entryOf({ path, created, updated, data, pending, refused }: Version): Entry {
  const index = lastSegment(path)
  const entry = { path, index, created, updated, data: JSON.parse(data!) as unknown }
  return Object.assign(entry, pending && { pending }, refused && { refused: { ...refused } })
}
