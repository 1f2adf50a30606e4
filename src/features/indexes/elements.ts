import { type Key, keyJson } from '../../core/query/key.ts'
import { elementKeys } from '../../core/query/whole.ts'

// An index finds arrays by the hashes of their elements. Hashes may collide, since each candidate is read and tested.

/** The most characters of an entry's indexed arrays whose elements are indexed. It bounds the cost of a write. */
const MAX_CHARACTERS = 4096

/** Stands in for the elements of longer arrays, and makes their entry a candidate for any element. */
const ANY = -1

/** Hashes the elements of the arrays among an entry's indexed fields, which are given as JSON. */
export function elementHashes(fields: readonly (string | undefined)[]): number[] {
  const arrays = fields.map((json) => (json?.[0] === '[' ? json : ''))
  if (arrays.reduce((sum, { length }) => sum + length, 0) > MAX_CHARACTERS) return [ANY]
  return [
    ...new Set(
      arrays.flatMap((json, at) => Array.from(elementKeys(json), (key) => hashOf(at, key))),
    ),
  ]
}

/** Lists the hashes to look up, to find one of the elements in the indexed field at position `at`. */
export function hashesFor(at: number, elements: readonly Key[]): number[] {
  return [ANY, ...elements.map((key) => hashOf(at, key))]
}

/** After: FNV-1a. */
function hashOf(at: number, key: Key): number {
  const text = `${at} ${keyJson(key)}`
  let hash = 0x811c9dc5
  for (let n = 0; n < text.length; n++) hash = Math.imul(hash ^ text.charCodeAt(n), 0x01000193)
  return hash >>> 0
}
