import { skerryError } from '../../core/errors.ts'
import { parseMember } from '../member.ts'
import type { Member } from '../member.ts'
import type {
  Checkpoint,
  Given,
  KeyChange,
  Leadership,
  Notice,
  Proposal,
  Registry,
  Result,
  Right,
  Session,
  Snapshot,
} from './registry.ts'
import { formatTable, parseTable } from '../ring/table.ts'
import type { SlotMove } from '../ring/table.ts'

/**
 * The registry methods that other nodes can call. A request is the JSON `[method, ...arguments]`; the reply is
 * `[result]`, or `[]` for undefined. Maps are sent as arrays of pairs, and slot tables as compact text.
 */
export type RegistryVerb = Exclude<keyof Registry, 'close' | 'subscribe'>

/** Parsed but unvalidated JSON from another node. */
type Json = unknown
type Read<T> = (part: Json) => T
type ReadEach<Parts extends readonly unknown[]> = { readonly [At in keyof Parts]: Read<Parts[At]> }

/** Length limit of lists in a request. */
const LIST_MAX = 1_000_000

const argumentParsers: { readonly [V in RegistryVerb]: ReadEach<Given<V>> } = {
  open: [count],
  head: [],
  read: [],
  changesAfter: [text, count],
  commit: [readProposal],
  restore: [readSnapshot],
  addKeys: [readKeys],
  removeKeys: [readKeys],
  keysIn: [readSlots],
  campaign: [text, readLeadership],
  lead: [count],
  resign: [count],
  endRecovery: [count, text],
  openSession: [text, text],
  beatSession: [text],
  sessions: [],
  fence: [count, readSession],
  closeSession: [text],
  claim: [text, count, readSlots],
  release: [text, count, readSlots],
  reassert: [readHolder, (rights) => list(rights, readRight)],
  rights: [],
  checkpoint: [text],
  saveCheckpoint: [text, readRight, readCheckpoint],
  publish: [readNotice],
}

/** Parsers for the results that are not plain JSON values. */
const resultParsers: { readonly [V in RegistryVerb]?: Read<Result<V>> } = {
  read: readSnapshot,
  keysIn: readKeys,
  rights: (pairs) => new Map(pairs as [number, string][]),
}

export function requestText(verb: RegistryVerb, parts: readonly unknown[]): string {
  return JSON.stringify([verb, ...parts.map(asJson)])
}

export function readResult<V extends RegistryVerb>(verb: V, answer: readonly Json[]): Result<V> {
  const read = resultParsers[verb]
  return read ? read(answer[0]) : (answer[0] as Result<V>)
}

/**
 * Executes a registry call from another node.
 * @returns the response body
 * @throws SKERRY_REQUEST_INVALID for an unknown method or invalid arguments
 */
export async function perform(registry: Registry, request: Json): Promise<Json[]> {
  const [verb, ...parts] = list(request, (part) => part)
  if (typeof verb !== 'string' || !Object.hasOwn(argumentParsers, verb)) {
    throw invalidRequest(`'${String(verb)}' is no verb of a registry`)
  }
  const readers: readonly Read<unknown>[] = argumentParsers[verb as RegistryVerb]
  const run = registry[verb as RegistryVerb] as
    ((...given: unknown[]) => Promise<unknown>) | undefined
  if (run === undefined) throw invalidRequest(`this registry can't do '${verb}'`)
  const result = await run.apply(
    registry,
    readers.map((read, at) => read(parts[at])),
  )
  return result === undefined ? [] : [asJson(result)]
}

function asJson(value: unknown): Json {
  if (value instanceof Map) return [...value]
  if (typeof value !== 'object' || value === null || !('owners' in value)) return value
  const { owners, ...rest } = value as Proposal | Snapshot
  const table = { owners: formatTable(owners), slots: owners.length }
  if (!('faults' in rest)) return { ...rest, ...table }
  return { ...rest, ...table, faults: rest.faults.map(({ message }) => message) }
}

function readSnapshot(value: Json): Snapshot {
  const { run, version, members, owners, slots, faults } = fields(value)
  return {
    run: text(run),
    version: count(version),
    members: list(members, readMember),
    owners: readTable(owners, slots),
    faults: list(faults, (fault) => new Error(text(fault))),
  }
}

function readKeys(value: Json): Map<number, string[]> {
  return new Map(
    list(value, (pair) => {
      const [slot, names] = list(pair, (part) => part)
      return [count(slot), list(names, text)]
    }),
  )
}

export function readNotice(value: Json): Notice {
  const { type, id, incarnation, keys } = fields(value)
  if (type === 'changed') return keys === undefined ? { type } : { type, keys: readKeyChange(keys) }
  if (type === 'ask' || type === 'vouch') {
    return { type, id: text(id), incarnation: count(incarnation) }
  }
  throw invalidRequest('a notice is expected')
}

function readKeyChange(value: Json): KeyChange {
  const { from, to, slots } = fields(value)
  return { from: text(from), to: text(to), slots: readSlots(slots) }
}

function readProposal(value: Json): Proposal {
  const { base, term, members, left, moves, owners, slots } = fields(value)
  return {
    base: count(base),
    members: list(members, readMember),
    left: list(left, text),
    moves: list(moves, readMove),
    owners: readTable(owners, slots),
    ...(term === undefined ? {} : { term: count(term) }),
  }
}

function readMember(value: Json): Member {
  return parseMember(text(fields(value)['id']), JSON.stringify(value))
}

function readMove(value: Json): SlotMove {
  const { from, to, slots } = fields(value)
  return { from: text(from), to: text(to), slots: list(slots, count) }
}

function readTable(owners: Json, slots: Json): string[] {
  const size = count(slots)
  if (size > LIST_MAX) throw invalidRequest(`${size} slots are too many`)
  try {
    return parseTable(text(owners), size)
  } catch {
    throw invalidRequest('a table is expected')
  }
}

function readLeadership(value: Json): Leadership {
  const { monitor, term, beat } = fields(value)
  return { monitor: text(monitor), term: count(term), beat: count(beat) }
}

function readSession(value: Json): Session {
  const { session, worker, beat } = fields(value)
  return { session: text(session), worker: text(worker), beat: count(beat) }
}

function readHolder(value: Json): Omit<Session, 'beat'> {
  const { session, worker } = fields(value)
  return { session: text(session), worker: text(worker) }
}

function readSlots(value: Json): number[] {
  return list(value, count)
}

function readRight(value: Json): Right {
  const { slot, epoch } = fields(value)
  return { slot: count(slot), epoch: count(epoch) }
}

function readCheckpoint(value: Json): Checkpoint {
  const { key, text: json } = fields(value)
  return { key: text(key), text: text(json) }
}

function fields(value: Json): Readonly<Record<string, Json>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as Record<string, Json>
  }
  throw invalidRequest('an object is expected')
}

function list<T>(value: Json, each: (part: Json) => T): T[] {
  if (!Array.isArray(value) || value.length > LIST_MAX) throw invalidRequest('an array is expected')
  return value.map((part) => each(part))
}

function text(value: Json): string {
  if (typeof value === 'string') return value
  throw invalidRequest('a text is expected')
}

function count(value: Json): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value
  throw invalidRequest('a whole number is expected')
}

function invalidRequest(why: string) {
  return skerryError('REQUEST_INVALID', why)
}
