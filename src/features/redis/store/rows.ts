/** What the commit script does with a row. `commit-script.ts` has a function for each. */
type Verb =
  | ('read' | 'deferred' | 'note')
  | ('put' | 'release' | 'purge' | 'bury')
  | ('index' | 'unindex' | 'set' | 'unset')

/** A key or path, a whole number, or a value. */
type Field = string | number | Uint8Array

/** The most fields of one list. Lua passes at most 8,000 arguments to a command. */
export const LIST_FIELDS = 3000

/** The size from which a value is an argument of its own, which saves copies of it on both sides. */
const LONG_VALUE = 16 * 1024

/** The tags of MessagePack. Values are tagged as strings, since the `cmsgpack` of Redis knows no type for bytes. */
const [ARRAY, STRING, FLOAT] = [0xdc, 0xdb, 0xcb]

/**
 * Packs the rows of a commit into few arguments, since many arguments are slow to encode and to parse. An argument has
 * three values in MessagePack: a verb, the fields of its rows, and the positions of its long values. Those values
 * follow as further arguments.
 */
export class Rows {
  readonly #open = new Map<Verb, Field[]>()
  readonly #packed: Buffer[] = []

  add(verb: Verb, ...row: Field[]): void {
    const fields = this.#open.get(verb)
    if (fields === undefined) this.#open.set(verb, row)
    else if (fields.push(...row) >= LIST_FIELDS) this.#close(verb, fields)
  }

  arguments(): Buffer[] {
    for (const [verb, fields] of this.#open) this.#close(verb, fields)
    return this.#packed
  }

  #close(verb: Verb, fields: Field[]): void {
    this.#open.delete(verb)
    const places: number[] = []
    const long: Buffer[] = []
    for (const [at, field] of fields.entries()) {
      if (typeof field !== 'object' || field.length < LONG_VALUE) continue
      places.push(at + 1)
      long.push(Buffer.from(field.buffer, field.byteOffset, field.length))
      fields[at] = ''
    }
    this.#packed.push(packList(verb, fields, places), ...long)
  }
}

function packList(verb: Verb, ...lists: (readonly Field[])[]): Buffer {
  let size = sizeOf(verb)
  for (const list of lists)
    size = list.reduce<number>((sum, field) => sum + sizeOf(field), size + 3)
  const bytes = Buffer.allocUnsafe(size)
  let at = write(bytes, 0, verb)
  for (const list of lists) {
    at = bytes.writeUInt16BE(list.length, bytes.writeUInt8(ARRAY, at))
    for (const field of list) at = write(bytes, at, field)
  }
  return bytes
}

function sizeOf(field: Field): number {
  return typeof field === 'number' ? 9 : 5 + Buffer.byteLength(field)
}

/** Writes a field at an offset, and returns the offset after it. */
function write(bytes: Buffer, at: number, field: Field): number {
  if (typeof field === 'number') return bytes.writeDoubleBE(field, bytes.writeUInt8(FLOAT, at))
  const start = at + 5
  if (typeof field === 'object') bytes.set(field, start)
  const length = typeof field === 'object' ? field.length : bytes.write(field, start)
  bytes.writeUInt32BE(length, bytes.writeUInt8(STRING, at))
  return start + length
}
