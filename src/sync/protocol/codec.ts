import {
  entryTuple,
  type Packable,
  readCount,
  readEntry,
  readText,
  readTuple,
} from '../../core/codec.ts'
import type { Entry } from '../../core/entry.ts'
import type { Message } from './messages.ts'

export type Kind = Message['kind']
type Of<K extends Kind> = Extract<Message, { kind: K }>

/** Returns the id of data uploaded ahead of the frame; undefined to inline it. */
export type Refer = (data: string) => string | undefined

/** Resolves an id to the uploaded data. */
export type Named = (id: string) => string

/** Encodes one kind of message as a tuple, and decodes it with validation. */
export interface Codec<K extends Kind> {
  readonly fields: (message: Of<K>, refer: Refer) => Packable[]
  readonly read: (fields: unknown[], named: Named) => Omit<Of<K>, 'kind'>
}

/** A codec with its message type erased. */
export interface AnyCodec {
  readonly fields: (message: never, refer: Refer) => Packable[]
  readonly read: (fields: unknown[], named: Named) => object
}

/** Encodes entries for a frame, with uploaded data replaced by `[id]`. */
export function sentEntries(entries: readonly Entry[], refer: Refer): Packable[] {
  return entries.map((entry) => {
    const tuple = entryTuple(entry)
    const id = entry.data === null ? undefined : refer(entry.data)
    if (id !== undefined) tuple[DATA_PLACE] = [id]
    return tuple
  })
}

export function readEntries(value: unknown, named: Named): Entry[] {
  return readTuple(value, 'entries').map((each) => {
    const tuple = readTuple(each, 'entry')
    const data = tuple[DATA_PLACE]
    return readEntry(
      Array.isArray(data) ? tuple.with(DATA_PLACE, named(readText(data[0], 'name'))) : tuple,
    )
  })
}

const DATA_PLACE = 4

/** Reads a sequence number that older nodes omit. */
export function readOptionalCount(seq: unknown): number | undefined {
  return seq === undefined || seq === null ? undefined : readCount(seq, 'sequence')
}

export function readPlaces(places: unknown): number[] {
  return readTuple(places, 'places').map((place) => readCount(place, 'place'))
}
