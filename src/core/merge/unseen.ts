import type { Entry } from '../entry.ts'
import {
  deviceOf,
  fieldOf,
  hasFields,
  MAX_BASE_DEPTH,
  valueChecksum,
  type WriteBase,
} from '../write-base.ts'
import { isDeviceWrite } from './device-writes.ts'
import { versionIn } from './entries.ts'
import { isMigrationWrite } from './migration/derived.ts'
import { type Step, touches } from './migration/steps.ts'
import { keyOf, wayTo } from './rule/tree.ts'
import {
  type Field,
  lastAssignment,
  lastChange,
  type Timestamped,
  type Writes,
} from './rule/writes.ts'

/** A device's write that has taken effect. */
export interface Replacement {
  readonly before: Entry
  /** A tombstone after a delete. */
  readonly after: Entry
  /** The ids under which the device has queued and delivered the write. */
  readonly clients: readonly string[]
  readonly steps: readonly Step[] | undefined
}

/** The part of a write that its device knows. */
interface DeviceView {
  readonly base: WriteBase
  /** The merge patch; undefined for a `set` or a delete. */
  readonly patch: string | undefined
  /** The data before and after the write, as the writer may read it. */
  readonly shown: readonly [before: string, after: string | null]
}

/**
 * Lists the top-level fields in which a write has changed a value that another writer had assigned, and that its device
 * had not seen. The list is empty if that value is the whole entry, and undefined if there is none.
 */
export function unseenFields(
  { before, after, clients, steps }: Replacement,
  { base, patch, shown }: DeviceView,
): string[] | undefined {
  const unseen = differences(parsed(shown[0]), base.checksums, parsed(patch), [])
  if (unseen.length === 0) return undefined
  // A field that a read filter computes changes with the device's own writes, so the stored value must change too.
  const changes = [shown, [before.data, after.data]].map((texts) => texts.map(parsed))
  const devices = new Set([...clients.map(deviceOf), ...base.adopted])
  const version = versionIn(before)
  const latest = latestFields(version)
  const lost = unseen.filter((names) => {
    const checksumIn = (value: unknown) => valueChecksum(names.reduce(fieldOf, value))
    if (changes.some(([old, value]) => checksumIn(old) === checksumIn(value))) return false
    const key = names.map((name) => keyOf(name)).join('\n')
    const field = latest.get(key)
    if (field?.added) return false
    const write: Timestamped = field?.assignment ?? lastAssignment(version, key)
    if (isDeviceWrite(write) && devices.has(deviceOf(write.author.origin))) return false
    // A renamed field takes the timestamp and author of its source, which the device has seen under the other name.
    const isRenamed =
      write.stamp <= base.stamp &&
      checksumIn(base.checksums) === undefined &&
      steps?.some((step) => touches(step, key))
    return !isRenamed && !isMigrationWrite(key, write)
  })
  return lost.length > 0 ? [...new Set(lost.flatMap((names) => names.slice(0, 1)))] : undefined
}

/** Lists the values that a write replaces and that differ from their checksums, each by the names that lead to it. */
function differences(
  value: unknown,
  checksums: unknown,
  patch: unknown,
  names: string[],
): string[][] {
  const isPatched = hasFields(patch)
  const isBranch = hasFields(value) && (isPatched || typeof checksums !== 'number')
  if (!isBranch || names.length >= MAX_BASE_DEPTH)
    return valueChecksum(value) === checksums ? [] : [names]
  return Object.keys(
    isPatched ? patch : { ...value, ...(hasFields(checksums) && checksums) },
  ).flatMap((name) =>
    differences(fieldOf(value, name), fieldOf(checksums, name), fieldOf(patch, name), [
      ...names,
      name,
    ]),
  )
}

/** Maps each changed field, and each object around one, to the field within it that changed last. */
function latestFields({ fields }: Writes): Map<string, Field> {
  const latest = new Map<string, Field>()
  for (const [key, field] of fields)
    for (const outer of wayTo(key))
      if (lastChange(field).stamp >= lastChange(latest.get(outer) ?? field).stamp)
        latest.set(outer, field)
  return latest
}

function parsed(text: string | null | undefined): unknown {
  return text ? JSON.parse(text) : undefined
}
