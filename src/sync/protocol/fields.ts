import {
  entryTuple,
  type Packable,
  readBytes,
  readCount,
  readEntry,
  readTimestamp,
  readText,
  readTuple,
} from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'

/** Returns an id to send in place of large entry data uploaded earlier. Undefined means: send the data itself. */
export type Refer = (data: string) => string | undefined

/** Looks up, by its id, a large value that was sent ahead of the frame being decoded. */
export type Resolve = (id: string) => string

/** The encoding of a value in a frame or stored record. `read` throws SKERRY_CODEC_INVALID, quoting `name`. */
export interface Field<T> {
  readonly write: (value: T, refer?: Refer) => Packable
  readonly read: (value: unknown, name: string, resolve?: Resolve) => T
  /** True if the encoder may leave this field out when it is undefined and comes last in its record. */
  readonly isOmissible?: boolean
}

const same = <T>(value: T): T => value

export const count: Field<number> = { write: same, read: readCount }
export const stamp: Field<bigint> = { write: same, read: readTimestamp }
export const text: Field<string> = { write: same, read: readText }
export const bytes: Field<Uint8Array> = { write: same, read: readBytes }
export const flag: Field<boolean> = { write: same, read: (value) => value === true }
export const counts = list(count)
export const texts = list(text)

/** The position of the `data` field in the array that encodes an entry. */
const DATA_INDEX = 4

/** The encoding of an entry. Large data that was uploaded ahead of the frame is replaced by `[id]`. */
export const entry: Field<Entry> = {
  write(value, refer) {
    const tuple = entryTuple(value)
    const id = value.data === null ? undefined : refer?.(value.data)
    if (id !== undefined) tuple[DATA_INDEX] = [id]
    return tuple
  },
  read(value, name, resolve = same) {
    const tuple = readTuple(value, name)
    const data = tuple[DATA_INDEX]
    if (!Array.isArray(data)) return readEntry(tuple)
    return readEntry(tuple.with(DATA_INDEX, resolve(readText(data[0], 'upload id'))))
  },
}

export function list<T>(item: Field<T>): Field<readonly T[]> {
  return {
    write: (values, refer) => values.map((value) => item.write(value, refer)),
    read: (values, name, resolve) => {
      const itemName = `each of ${name}`
      return readTuple(values, name).map((value) => item.read(value, itemName, resolve))
    },
  }
}

/** Encodes undefined as null. A missing field is read as undefined too, since a stored tuple may predate the field. */
export function nullable<T>(field: Field<T>): Field<T | undefined> {
  return {
    write: (value) => (value === undefined ? null : field.write(value)),
    read: (value, name) =>
      value === undefined || value === null ? undefined : field.read(value, name),
  }
}

/** Makes a field optional. An undefined value is encoded as `filler`, or omitted at the end of a record. */
export function optional<T>(field: Field<T>, filler: Packable = null): Field<T | undefined> {
  return {
    isOmissible: true,
    write: (value) => (value === undefined ? filler : field.write(value)),
    read: (value, name) => (value === undefined ? undefined : field.read(value, name)),
  }
}

/** The encoding of each field of an object. */
export type Fields<T> = { readonly [Name in keyof Required<T>]: Field<T[Name]> }

/** Encodes an object as a tuple, in the order of `fields`. New fields are appended, so that stored tuples stay readable. */
export function record<T>(fields: Fields<T>): Field<T> {
  const codecs = Object.entries(fields) as [keyof T & string, Field<T[keyof T & string]>][]
  return {
    write(value, refer) {
      const last = codecs.findLastIndex(
        ([name, { isOmissible }]) => !isOmissible || value[name] !== undefined,
      )
      return codecs.slice(0, last + 1).map(([name, field]) => field.write(value[name], refer))
    },
    read(value, recordName, resolve) {
      const tuple = readTuple(value, recordName)
      const result = {} as T
      codecs.forEach(([name, field], i) => {
        const decoded = field.read(tuple[i], name, resolve)
        if (decoded !== undefined || !field.isOmissible) result[name] = decoded
      })
      return result
    },
  }
}

export const namedVersion = record<{ path: string; stamp: bigint }>({ path: text, stamp })

export const evictedVersion = record<{ path: string; stamp: bigint; leader?: string | undefined }>({
  path: text,
  stamp,
  leader: optional(text),
})

export const cutoff = record<{ glob: string; stamp: bigint }>({ glob: text, stamp })
