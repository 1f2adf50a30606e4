import { collectionOf } from '../../core/path.ts'
import { isInFolder } from '../../core/query/field-name.ts'
import { COMPOSITE, type Key, keyJson } from '../../core/query/key.ts'

/** True if a unique constraint applies to the value: a number, a boolean, or a text that is not empty. */
export function isClaimable(key: Key): boolean {
  return key !== undefined && key !== null && key !== '' && key !== COMPOSITE
}

/** Returns the key under which an index has a value. With `:folder`, the entry's folder comes before the value. */
export function toIndexKey(path: string, field: string, value: Key): Key {
  if (!isInFolder(field)) return value
  return isClaimable(value) ? collectionOf(path) + keyJson(value) : undefined
}
