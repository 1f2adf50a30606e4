// A queued write carries its base: checksums of the values that its device had. A timestamp alone can't show what the
// device has seen, since an edit that was delivered late may be older than the device's version.

/** The largest entry that is checked for conflicts. */
export const MAX_BASE_CHARACTERS = 256 * 1024
const MAX_BASE_FIELDS = 1000

/** Objects below this depth count as one value. */
export const MAX_BASE_DEPTH = 8

/** Bounds the recursion of a checksum. */
const MAX_HASHED_DEPTH = 100

/** The checksum of a value, or those of an object's fields. A missing value has none. */
type Checksums = number | { readonly [name: string]: Checksums } | undefined

export interface WriteBase {
  /** The timestamp of the device's confirmed version; 0 if it had none. */
  readonly stamp: bigint
  readonly checksums: unknown
  /** The {@link deviceOf} other storages whose pending writes the device had adopted. */
  readonly adopted: readonly unknown[]
}

/** Returns the part of a client id, or of its origin, that stays when the client is renamed. */
export function deviceOf(client: string): string {
  return client.slice(-16)
}

/** Makes a new id for a client, by which nodes still recognise its earlier writes as its own. */
export function renamedClient(client: string, randomId: string): string {
  return randomId.slice(0, 16) + deviceOf(client)
}

/**
 * Serialises the base of a write; undefined if it has too many fields.
 * @param patch undefined if the write replaces all of `value`
 */
export function baseText(
  stamp: bigint,
  value: unknown,
  patch: unknown,
  adopted: readonly string[],
): string | undefined {
  for (const deepest of [MAX_BASE_DEPTH, 1]) {
    let room = MAX_BASE_FIELDS
    const visit = (each: unknown, named: unknown, depth: number): Checksums => {
      const isLeaf = depth >= (hasFields(named) ? MAX_BASE_DEPTH : deepest)
      if (isLeaf || !hasFields(each)) return valueChecksum(each)
      const names = Object.keys(hasFields(named) ? named : each)
      if ((room -= names.length) < 0) return undefined
      return Object.fromEntries(
        names.map((name) => [name, visit(fieldOf(each, name), fieldOf(named, name), depth + 1)]),
      )
    }
    const checksums = visit(value, patch, 0)
    if (room >= 0) return JSON.stringify([`${stamp}`, checksums, ...adopted])
  }
  return undefined
}

/** Returns undefined for a malformed base, which must not fail its write. */
export function parseBase(text: string): WriteBase | undefined {
  try {
    const [stamp, checksums, ...adopted] = JSON.parse(text) as unknown[]
    const isValid =
      typeof stamp === 'string' &&
      /^\d{1,19}$/.test(stamp) &&
      (checksums === null || typeof checksums === 'number' || hasFields(checksums))
    return isValid
      ? { stamp: BigInt(stamp), checksums: checksums ?? undefined, adopted }
      : undefined
  } catch {
    return undefined
  }
}

/** Hashes a parsed value by 32-bit FNV-1a, so that neither spacing nor the order of fields matters. */
export function valueChecksum(value: unknown): number | undefined {
  if (value === undefined) return undefined
  const text = sortedJson(value, 0)
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash >>> 0
}

function sortedJson(value: unknown, depth: number): string {
  if (depth > MAX_HASHED_DEPTH) return ''
  if (Array.isArray(value)) return `[${value.map((each) => sortedJson(each, depth + 1)).join()}]`
  if (!hasFields(value)) return JSON.stringify(value)
  const field = (name: string) => `${JSON.stringify(name)}:${sortedJson(value[name], depth + 1)}`
  return `{${Object.keys(value).sort().map(field).join()}}`
}

export function hasFields(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

export function fieldOf(value: unknown, name: string): unknown {
  return hasFields(value) && Object.hasOwn(value, name) ? value[name] : undefined
}
