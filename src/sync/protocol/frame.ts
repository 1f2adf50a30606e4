import { pack, type Packable, readCount, readTuple, unpack } from '../../core/codec.ts'
import { skerryError } from '../../core/errors.ts'
import type { OverwriteReport } from '../../core/merge/merge.ts'
import { overwriteTuple, readOverwrite } from '../../store/history/overwrite-log.ts'
import type { Position } from '../../store/store.ts'
import {
  bytes,
  count,
  counts,
  cutoff,
  entry,
  type Field,
  type Fields,
  flag,
  list,
  evictedVersion,
  namedVersion,
  nullable,
  optional,
  record,
  type Refer,
  type Resolve,
  stamp,
  text,
  texts,
} from './fields.ts'
import type { Compared, Forget, Message, OverwriteQuery, Tail } from './messages.ts'
import { bothWays, type Offer } from './sharing.ts'

export const MAX_FRAME_BYTES = 16 * 1024 * 1024

type Kind = Message['kind']
type Body<K extends Kind> = Omit<Extract<Message, { kind: K }>, 'kind'>

interface Format<T> {
  /**
   * The access permissions that a peer needs to send this message. `none`: no permissions. `shared`: permissions to the
   * paths replicated with that peer. `all`: unrestricted permissions, for messages about the whole fleet. A message
   * from a peer without these permissions is ignored.
   */
  readonly rights: 'none' | 'shared' | 'all'
  readonly body: Field<T>
}

function format<T>(permissions: Format<T>['rights'], fields: NoInfer<Fields<T>>): Format<T> {
  return { rights: permissions, body: record<T>(fields) }
}

const entries = list(entry)
const cutoffs = optional(list(cutoff))
const position = nullable(record<Position>({ epoch: text, run: text, seq: count }))
const query = optional(
  record<OverwriteQuery>({ id: text, pattern: text, since: stamp, until: stamp }),
)
const overwrites = list({ write: overwriteTuple, read: readOverwrite })
const report = optional(record<OverwriteReport>({ overwrites, completeAfter: nullable(stamp) }))

const differing: Field<Compared['differing']> = {
  write: (pairs) => pairs.flat(),
  read(value, name) {
    const flat = counts.read(value, name)
    return Array.from({ length: flat.length >> 1 }, (_, i) => [flat[2 * i]!, flat[2 * i + 1]!])
  },
}

const forgottenNode: Field<Forget['nodes'][number]> = {
  write: (pair) => pair,
  read(value, name) {
    const [nodeId, since] = readTuple(value, name)
    return [text.read(nodeId, 'node id'), stamp.read(since, 'since')]
  },
}

/** A codec that passes a message field through as a raw tuple. The code that reads the field must validate it. */
const opaque: Field<Packable> = {
  write: (value) => value,
  read: (value, name) => readTuple(value, name) as Packable,
}

/** The fields that every release sends in its handshake. The others may be missing, so that a refusal can name it. */
const FIRST_HELLO = {
  oldest: count,
  newest: count,
  nodeId: text,
  epoch: text,
  run: text,
  durable: flag,
  keys: texts,
  clock: stamp,
  window: count,
  previousEpochs: texts,
}
const firstHello = record<Pick<Body<'hello'>, keyof typeof FIRST_HELLO>>(FIRST_HELLO)

const hello: Field<Body<'hello'>> = {
  write: (m) => [
    ...(firstHello.write(m) as Packable[]),
    // No node reads this field, but the later ones are found by their place.
    true,
    m.reports === true,
    m.features,
    ...(m.offer ? [offerTuple(m.offer, m.keys), m.bounded === true] : []),
    ...(m.offer && m.first ? [m.first] : []),
  ],
  read(value, name) {
    const common = firstHello.read(value, name)
    const added = readTuple(value, name).slice(Object.keys(FIRST_HELLO).length)
    const [, reports, features = [], offer, bounded, first] = added
    return {
      ...common,
      ...(reports === true && { reports }),
      features: texts.read(features, 'features'),
      ...(offer !== undefined && { offer: readOffer(offer, common.keys) }),
      ...(bounded === true && { bounded }),
      ...(first !== undefined && { first: texts.read(first, 'first') }),
    }
  },
}

/** Encodes the path patterns that a node offers to replicate, except `keys`, which go in a field of their own. */
function offerTuple({ sends, takes, follows }: Offer, keys: readonly string[]): Packable {
  const further = (offered: readonly string[]) => offered.filter((key) => !keys.includes(key))
  return [further(sends), further(takes), follows]
}

function readOffer(value: unknown, keys: readonly string[]): Offer {
  const [sends = [], takes = [], follows = []] = list(texts).read(value, 'offer')
  if (sends.length + takes.length === 0) return bothWays(keys)
  return { sends: [...keys, ...sends], takes: [...keys, ...takes], follows }
}

/** Wire format of the metadata fields that follow the entries in an anti-entropy repair message. */
const repairMarks = { fresh: counts, seq: nullable(count), had: optional(counts) }

/** The wire format of each kind of message. Kinds are numbered by their order here, so add new ones at the end. */
export const FORMATS: { readonly [K in Kind]: Format<Body<K>> } = {
  hello: { rights: 'none', body: hello },
  resume: format('shared', {
    positions: list(position),
    seen: position,
    isSuccessor: optional(flag),
  }),
  stream: format('shared', {
    start: count,
    resumed: list(flag),
    horizons: list(stamp),
    doubted: list(flag),
  }),
  changes: format('shared', {
    since: count,
    upTo: count,
    entries,
    heard: optional(counts, []),
    reached: optional(count),
    tails: optional(
      list(record<Tail>({ id: count, at: count, omitted: count, checksum: count, bytes })),
    ),
  }),
  ack: format('shared', { upTo: count, seq: count, aside: texts }),
  ping: format('none', { clock: stamp }),
  pong: format('none', { clock: stamp, time: stamp }),
  compare: format('shared', {
    id: count,
    key: count,
    level: count,
    live: flag,
    parents: counts,
    sums: bytes,
  }),
  compared: format('shared', { id: count, differing }),
  items: format('shared', { id: count, key: count, from: text, to: text, items: bytes, cutoffs }),
  entries: format('shared', {
    id: count,
    entries,
    wanted: texts,
    upTo: text,
    ...repairMarks,
    lacking: optional(texts),
  }),
  push: format('shared', { id: count, key: count, entries, ...repairMarks }),
  pushed: format('shared', { id: count }),
  repaired: format('shared', { key: count }),
  bye: format('none', { code: text, message: text }),
  settled: format('shared', { key: count, seq: count, stamp }),
  forget: format('all', { nodes: list(forgottenNode) }),
  horizon: format('shared', { key: count, stamp }),
  part: format('shared', { id: text, total: count, at: count, bytes }),
  'part-received': format('shared', { id: text, upTo: count }),
  // A peer with limited permissions may report only itself; see `Gossip`.
  reports: format('none', { reports: texts }),
  withheld: format('shared', { count, named: texts }),
  progress: format('shared', { key: count, done: count, total: count }),
  // The receiver of these two checks that the sender is its leader or follower.
  relocation: format('none', { stamp, url: nullable(text), node: text }),
  'relocation-answer': format('none', { stamp, refusal: nullable(text) }),
  copy: format('shared', { id: count, key: count, after: text, cutoffs }),
  // The permissions are checked on the inflated frame.
  deflated: format('none', { bytes }),
  receipts: format('shared', { receipts: opaque }),
  files: format('shared', { body: opaque }),
  'tail-wanted': format('shared', { id: count, ends: counts, checksums: counts }),
  tail: format('shared', { id: count, omitted: count, bytes }),
  inquiry: format('none', { id: count, withinMs: count, audit: flag, query }),
  'inquiry-answer': format('none', { id: count, inStep: flag, onlyHere: text, report }),
  // No permission needed: a leader picks the user list by the link's place, and a follower accepts one only from
  // the leader that it has asked.
  'people-held': format('none', { digest: text, wants: flag, fault: nullable(text) }),
  people: format('none', {
    digest: text,
    list: nullable(text),
    ageMs: nullable(count),
    fault: nullable(text),
  }),
  recover: format('shared', { id: count, key: count, from: text, to: text, items: bytes }),
  recovered: format('shared', { key: count }),
  confirm: format('shared', { id: count, versions: list(namedVersion) }),
  confirmed: format('shared', { id: count, held: counts }),
  evicted: format('shared', { versions: list(evictedVersion) }),
  'evicted-up-to': format('shared', { cutoffs: list(cutoff) }),
  // No permission needed: only a text with the receiver's own signature has an effect.
  decided: format('none', { decided: text, isOfReceiver: flag }),
}

const KINDS = Object.keys(FORMATS) as Kind[]

/** Encodes a message as a frame. `frame` is the frame's sequence number on the connection. */
export function encodeFrame(frame: number, message: Message, refer?: Refer): Uint8Array {
  const fields = FORMATS[message.kind].body.write(message as never, refer) as Packable[]
  return pack([frame, KINDS.indexOf(message.kind), ...fields])
}

/** The marker in the first frame of an encrypted link. The number is the version of the encryption format. */
export const SEAL_OFFER = 'skerry seal 1'

/** A received frame with only its sequence number decoded. Duplicates can thus be dropped without decoding. */
export interface OpenedFrame {
  readonly frame: number
  /**
   * Decodes the frame's message.
   * @throws SKERRY_CODEC_INVALID, and errors from `resolve`
   */
  readonly message: (resolve: Resolve) => Message
}

/**
 * Decodes a frame's header; the message is decoded on demand.
 * @throws SKERRY_CODEC_INVALID if malformed
 */
export function openFrame(bytes: Uint8Array): OpenedFrame {
  const [frame, number, ...fields] = readTuple(unpack(bytes), 'frame')
  if (frame === SEAL_OFFER) {
    throw skerryError('LINK_UNTRUSTED', 'it seals its frames, and this node has no cluster secret')
  }
  const kind = KINDS[readCount(number, 'kind')]
  if (kind === undefined)
    throw skerryError('CODEC_INVALID', `no message has kind ${String(number)}`)
  return {
    frame: readCount(frame, 'frame number'),
    message: (resolve) => ({ kind, ...FORMATS[kind].body.read(fields, kind, resolve) }) as Message,
  }
}
