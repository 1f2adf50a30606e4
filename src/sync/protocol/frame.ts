import {
  pack,
  type Packable,
  readBytes,
  readCount,
  readStamp,
  readText,
  readTuple,
  unpack,
} from '../../core/codec.ts'
import { skerryError } from '../../core/errors.ts'
import {
  type AnyCodec,
  type Codec,
  type Kind,
  type Named,
  type Refer,
  readEntries,
  readPlaces,
  sentEntries,
} from './codec.ts'
import { hello, resume, stream } from './greeting-codecs.ts'
import type { Message } from './messages.ts'
import { compare, compared, items, copy, entries, push, pushed, repaired } from './repair-codecs.ts'

const changes: Codec<'changes'> = {
  fields: (m, refer) => [
    m.since,
    m.upTo,
    sentEntries(m.entries, refer),
    ...(m.heard || m.reached !== undefined ? [m.heard ?? []] : []),
    ...(m.reached === undefined ? [] : [m.reached]),
  ],
  read: ([since, upTo, entries, heard, reached], named) => ({
    since: readCount(since, 'since'),
    upTo: readCount(upTo, 'up to'),
    entries: readEntries(entries, named),
    ...(heard !== undefined && { heard: readPlaces(heard) }),
    ...(reached !== undefined && { reached: readCount(reached, 'reached') }),
  }),
}

const ack: Codec<'ack'> = {
  fields: (m) => [m.upTo, m.seq, m.aside],
  read: ([upTo, seq, aside]) => ({
    upTo: readCount(upTo, 'up to'),
    seq: readCount(seq, 'sequence'),
    aside: readTuple(aside, 'aside').map((path) => readText(path, 'path')),
  }),
}

const ping: Codec<'ping'> = {
  fields: (m) => [m.clock],
  read: ([clock]) => ({ clock: readStamp(clock, 'clock') }),
}

const pong: Codec<'pong'> = {
  fields: (m) => [m.clock, m.time ?? null],
  read: ([clock, time]) => ({
    clock: readStamp(clock, 'clock'),
    // Older nodes omit this field.
    time: time === undefined || time === null ? undefined : readStamp(time, 'time'),
  }),
}

const settled: Codec<'settled'> = {
  fields: (m) => [m.key, m.seq, m.stamp ?? null],
  read: ([key, seq, stamp]) => ({
    key: readCount(key, 'key'),
    seq: readCount(seq, 'sequence'),
    // Older nodes omit this field.
    stamp: stamp === undefined || stamp === null ? undefined : readStamp(stamp, 'horizon'),
  }),
}

const horizon: Codec<'horizon'> = {
  fields: (m) => [m.key, m.stamp],
  read: ([key, stamp]) => ({ key: readCount(key, 'key'), stamp: readStamp(stamp, 'horizon') }),
}

const forget: Codec<'forget'> = {
  fields: (m) => [m.nodes],
  read: ([nodes]) => ({
    nodes: readTuple(nodes, 'nodes').map((node) => {
      const [nodeId, since] = readTuple(node, 'node')
      return [readText(nodeId, 'node id'), readStamp(since, 'since')] as const
    }),
  }),
}

const part: Codec<'part'> = {
  fields: (m) => [m.id, m.total, m.at, m.bytes],
  read: ([id, total, at, bytes]) => ({
    id: readText(id, 'id'),
    total: readCount(total, 'total'),
    at: readCount(at, 'place'),
    bytes: readBytes(bytes, 'bytes'),
  }),
}

const partReceived: Codec<'part-received'> = {
  fields: (m) => [m.id, m.upTo],
  read: ([id, upTo]) => ({ id: readText(id, 'id'), upTo: readCount(upTo, 'up to') }),
}

const reports: Codec<'reports'> = {
  fields: (m) => [m.reports],
  read: ([list]) => ({
    reports: readTuple(list, 'reports').map((report) => readText(report, 'report')),
  }),
}

const withheld: Codec<'withheld'> = {
  fields: (m) => [m.count, m.named],
  read: ([count, named]) => ({
    count: readCount(count, 'count'),
    named: readTuple(named, 'paths').map((path) => readText(path, 'path')),
  }),
}

const progress: Codec<'progress'> = {
  fields: (m) => [m.key, m.done, m.total],
  read: ([key, done, total]) => ({
    key: readCount(key, 'key'),
    done: readCount(done, 'done'),
    total: readCount(total, 'total'),
  }),
}

const relocation: Codec<'relocation'> = {
  fields: (m) => [m.stamp, m.url ?? null, m.node],
  read: ([stamp, url, node]) => ({
    stamp: readStamp(stamp, 'stamp'),
    url: url === null ? undefined : readText(url, 'address'),
    node: readText(node, 'node id'),
  }),
}

const relocationAnswer: Codec<'relocation-answer'> = {
  fields: (m) => [m.stamp, m.refusal ?? null],
  read: ([stamp, refusal]) => ({
    stamp: readStamp(stamp, 'stamp'),
    refusal: refusal === null ? undefined : readText(refusal, 'refusal'),
  }),
}

const deflated: Codec<'deflated'> = {
  fields: (m) => [m.bytes],
  read: ([bytes]) => ({ bytes: readBytes(bytes, 'bytes') }),
}

const receipts: Codec<'receipts'> = {
  fields: (m) => [m.receipts],
  read: ([list]) => ({ receipts: readTuple(list, 'receipts') as Packable }),
}

const bye: Codec<'bye'> = {
  fields: (m) => [m.code, m.message],
  read: ([code, message]) => ({
    code: readText(code, 'code'),
    message: readText(message, 'message'),
  }),
}

/** A message's index in this list is its number on the wire: append new ones, and never reorder. */
const codecs: readonly (readonly [Kind, AnyCodec])[] = [
  ['hello', hello],
  ['resume', resume],
  ['stream', stream],
  ['changes', changes],
  ['ack', ack],
  ['ping', ping],
  ['pong', pong],
  ['compare', compare],
  ['compared', compared],
  ['items', items],
  ['entries', entries],
  ['push', push],
  ['pushed', pushed],
  ['repaired', repaired],
  ['bye', bye],
  ['settled', settled],
  ['forget', forget],
  ['horizon', horizon],
  ['part', part],
  ['part-received', partReceived],
  ['reports', reports],
  ['withheld', withheld],
  ['progress', progress],
  ['relocation', relocation],
  ['relocation-answer', relocationAnswer],
  ['copy', copy],
  ['deflated', deflated],
  ['receipts', receipts],
]

const numbers = new Map(codecs.map(([kind], number) => [kind, number]))

/** Encodes a message, with its frame number on the link. */
export function encodeFrame(
  frame: number,
  message: Message,
  refer: Refer = () => undefined,
): Uint8Array {
  const number = numbers.get(message.kind)!
  return pack([frame, number, ...codecs[number]![1].fields(message as never, refer)])
}

/** Marker in the first frame of a sealed link; the number is the version of the seal. */
export const SEAL_OFFER = 'skerry seal 1'

/** A frame with its number decoded, so that a duplicate can be dropped before its message is read. */
export interface OpenedFrame {
  readonly frame: number
  /** @throws SKERRY_CODEC_INVALID, and errors from `named` */
  readonly message: (named: Named) => Message
}

/** @throws SKERRY_CODEC_INVALID if it is not a frame of this protocol */
export function openFrame(bytes: Uint8Array): OpenedFrame {
  const [frame, number, ...fields] = readTuple(unpack(bytes), 'frame')
  if (frame === SEAL_OFFER) {
    throw skerryError('LINK_UNTRUSTED', 'it seals its frames, and this node has no cluster secret')
  }
  const codec = codecs[readCount(number, 'kind')]
  if (codec === undefined)
    throw skerryError('CODEC_INVALID', `no message has kind ${String(number)}`)
  return {
    frame: readCount(frame, 'frame number'),
    message: (named) => ({ kind: codec[0], ...codec[1].read(fields, named) }) as Message,
  }
}

/**
 * Decodes a frame, leaving ids in the place of uploaded data.
 * @throws SKERRY_CODEC_INVALID if it is not a frame of this protocol
 */
export function decodeFrame(bytes: Uint8Array): { frame: number; message: Message } {
  const { frame, message } = openFrame(bytes)
  return { frame, message: message((id) => id) }
}
