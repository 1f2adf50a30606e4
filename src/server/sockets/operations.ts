import type { Connection } from '../../core/commitment.ts'
import { type Entry, entryJson } from '../../core/entry.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { assertJson, splitMembers } from '../../core/json.ts'
import { scanRequest } from '../../core/json-scan.ts'
import { isGlob, lastSegment, pathJson } from '../../core/path.ts'
import { optionsIn } from '../../core/query/parse.ts'
import { exactJson, patternOf } from '../../core/query/target.ts'
import { invalidRange } from '../../core/query/words.ts'
import type { CommitOptions } from '../../state/writes/commitment.ts'
import {
  type ClientWrite,
  type DeliveryResult,
  readDelivery,
  resultsJson,
} from '../../state/writes/client-write.ts'
import { requestOf } from '../../state/writes/delivery.ts'
import type { State } from '../../state/state.ts'
import { reached } from '../../state/writes/writer.ts'
import type { WriteRequest, WriteResult } from '../../state/writes/writing.ts'
import { assertMay, type Principal, type Verb } from '../access/access.ts'
import { type Capacity, SMALL_BYTES } from '../access/capacity.ts'
import { writerIn } from '../access/policy.ts'
import { shownBatchRefusal, shownRefusal } from '../access/refusal.ts'
import { turnEnd } from '../http/turn.ts'
import { allowedBatch } from '../rest/batch.ts'
import { charactersOf, listJson, listPieces } from '../rest/lists.ts'
import type { TurnOrder } from './order.ts'

export const OPERATIONS = [
  ...(['ping', 'watch', 'unwatch', 'get', 'list', 'set', 'push', 'patch', 'delete'] as const),
  'add',
  'deliver',
  'batch',
  'applied',
] as const

/** A client's request on the live socket. */
export interface LiveRequest {
  /** Chosen by the client, and repeated in the response. */
  readonly id: number
  readonly op: (typeof OPERATIONS)[number]
  readonly path: string
  /** JSON text, as it came; empty if there was none. */
  readonly data: string
  /** For `watch`: the version that the client has. */
  readonly version: string | undefined
  /** For `deliver`: the id of the writing client. */
  readonly client: string
  /** For `deliver`: the JSON text of its receipts. */
  readonly receipts?: string | undefined
  /** For writes: the commit level and its timeout. */
  readonly commit: CommitOptions
}

/** The beginning of a write as our own client sends it, without a commit level, to a path without escapes. */
const WRITE = /^\{"id":(\d{1,15}),"op":"(set|push|patch|add)","path":"([ !#-[\]-~]*)","data":/

/**
 * Reads a request. Data stays text: it is never parsed and printed again.
 * @throws SKERRY_LIVE_MESSAGE_INVALID, SKERRY_JSON_INVALID
 */
export function parseRequest(text: string): LiveRequest {
  return plainWrite(text) ?? requestIn(text)
}

/** A fast path for simple writes, in a third of the time. Undefined for other requests. */
function plainWrite(text: string): LiveRequest | undefined {
  const found = WRITE.exec(text)
  if (found === null) return undefined
  const [head, id, op, path] = found as unknown as [string, string, LiveRequest['op'], string]
  const data = text.slice(head.length, -1)
  if (!text.endsWith('}') || data.trim() !== data || !isJson(data)) return undefined
  return { id: Number(id), op, path, data, version: undefined, client: '', commit: {} }
}

function isJson(text: string): boolean {
  try {
    assertJson(text)
    return true
  } catch {
    return false
  }
}

function requestIn(text: string): LiveRequest {
  scanRequest(text)
  const members = splitMembers(text)
  const member = (name: string): unknown => {
    const value = members.get(name)
    return value === undefined ? '' : (JSON.parse(value) as unknown)
  }
  const id = member('id')
  if (typeof id !== 'number' || !Number.isSafeInteger(id) || id < 0)
    invalid('a whole id is missing')
  const asked = member('op')
  const op = OPERATIONS.find((name) => name === asked)
  if (op === undefined) invalid('its op is unknown')
  const [path, version, client] = ['path', 'version', 'client'].map(member)
  if (typeof path !== 'string' || typeof version !== 'string' || typeof client !== 'string') {
    return invalid('path, version and client are texts')
  }
  const data = members.get('data') ?? ''
  const commit = commitIn(members)
  return {
    id,
    op,
    path,
    data,
    version: version === '' ? undefined : version,
    client,
    commit,
    receipts: members.get('receipts'),
  }
}

/** Reads the commit options; the write validates their values. */
function commitIn(members: ReadonlyMap<string, string>): CommitOptions {
  const [level, timeoutMs] = [members.get('commit'), members.get('timeoutMs')]
  return {
    ...(level !== undefined && {
      commit: JSON.parse(level) as NonNullable<CommitOptions['commit']>,
    }),
    ...(timeoutMs !== undefined && { commitTimeoutMs: JSON.parse(timeoutMs) as number }),
  }
}

function invalid(why: string): never {
  throw skerryError('LIVE_MESSAGE_INVALID', why)
}

export interface Performer {
  readonly state: State
  readonly principal: Principal
  readonly order: TurnOrder
  readonly capacity: Capacity
  readonly connection: Connection
  /** Reserves memory for a response of this size. */
  readonly room: (characters: number) => Promise<void>
}

/** Performs a read or write, and resolves to the result as JSON text. */
export async function perform(request: LiveRequest, performer: Performer): Promise<string> {
  const { op, path, data } = request
  const { state, principal, order } = performer
  if (op === 'deliver') return deliver(request, performer)
  if (op === 'batch') return batch(request, performer)
  if (op === 'list') return list(path, performer)
  assertMay(principal, verbOf(op), path)
  switch (op) {
    case 'get': {
      const { capacity, connection, room } = performer
      const entry = await capacity.entry(connection.caller, () => state.read(path), room)
      return entry === undefined ? 'null' : entryJson(entry)
    }
    case 'delete': {
      const commit = commitOf(request, performer)
      const by = writerIn(performer)
      const remove = () => turnEnd().then(() => state.perform({ op, path, by }, commit))
      const done = isGlob(path) ? order.runAlone(remove) : order.run(path, remove, isPlain(request))
      // Await the commit level outside the write queue, so that it blocks no later write.
      return `${((await reached(await done)) as { deleted: number }).deleted}`
    }
    case 'push':
    case 'patch':
    case 'add':
    case 'set': {
      const by = writerIn(performer)
      const asked = op === 'push' ? { op, path, data, by } : requestOf({ kind: op, path, data, by })
      const commit = commitOf(request, performer)
      const perform = () => state.perform(asked, commit)
      const weight = state.weightOf(asked)
      const isSmall = weight < SMALL_BYTES
      const write = () =>
        isSmall
          ? turnEnd().then(perform)
          : performer.capacity.perform(performer.connection.caller, weight, perform)
      const done = await order
        .run(path, write, isSmall && isPlain(request))
        .catch((error: unknown) => {
          throw shownRefusal(principal, asked, error)
        })
      return written(done.commitment === undefined ? done.result : await reached(done))
    }
    default:
      return invalid('its op is unknown')
  }
}

/** Builds a list as one message, yielding to other work and within the memory budget. */
async function list(target: string, performer: Performer): Promise<string> {
  const path = patternOf(target)
  assertMay(performer.principal, 'read', path)
  const options = optionsIn(target, invalidRange)
  const { state, capacity, connection, room } = performer
  const release = await capacity.lists.take(connection.caller, 1)
  try {
    if (options?.count) return exactJson(await state.count(path, options))
    const { entries, source } = await state.pageInPieces(path, options ?? {})
    const answer = (json: string) =>
      options === undefined ? json : `{"source":"${source}","entries":${json}}`
    if (Array.isArray(entries)) {
      await room(charactersOf(entries))
      return answer(await listJson(entries))
    }
    await room(capacity.maxMessageCharacters)
    let json = ''
    for await (const piece of listPieces(entries)) {
      json += piece
      if (json.length > capacity.maxMessageCharacters) throw skerryError('WATCH_TOO_LARGE', path)
    }
    return answer(json)
  } finally {
    release()
  }
}

/** Attaches the connection, so that the wait for other nodes ends when the client leaves. */
function commitOf({ commit }: LiveRequest, { connection }: Performer): CommitOptions {
  return commit.commit === undefined ? commit : { ...commit, from: connection }
}

/** True without a commit level. With one, a write first waits for a slot and so reaches the store later. */
function isPlain({ commit }: LiveRequest): boolean {
  return commit.commit === undefined
}

function verbOf(op: string): Verb {
  if (op === 'get') return 'read'
  return op === 'delete' ? 'delete' : 'write'
}

function written(result: WriteResult): string {
  const { path } = (result as { entry: Entry }).entry
  return `{"path":${pathJson(path)},"index":${pathJson(lastSegment(path))}}`
}

/** Applies a client's offline writes with their own stamps. The result has an element for each write. */
async function deliver(
  { data, client, receipts }: LiveRequest,
  performer: Performer,
): Promise<string> {
  const { state, principal } = performer
  const items = readDelivery(data, writerIn(performer), receipts)
  const refusals = items.map((item) => refusalOf(principal, [item].flat()))
  const allowed = items.filter((_item, at) => refusals[at] === undefined)
  const requests = allowed.flat().map(requestOf)
  const delivered = await writeAlone(performer, requests, () => state.deliver(client, allowed))
  const results = items.map((item, at) => {
    const result = refusals[at] ?? delivered.shift()!
    return Array.isArray(item)
      ? shownBatchRefusal(principal, item.map(requestOf), result)
      : shownRefusal(principal, requestOf(item), result)
  })
  const taken = items.filter((_item, at) => typeof results[at] === 'string')
  return resultsJson(results as DeliveryResult[], await state.receipts(client, taken))
}

/** Does the writes of a batch, all or none; the answer has the path of each. */
async function batch(request: LiveRequest, performer: Performer): Promise<string> {
  const { state, principal } = performer
  scanRequest(request.data)
  const requests = allowedBatch(request.data, principal)
  const perform = () => state.performAll(requests, commitOf(request, performer))
  const done = await writeAlone(performer, requests, perform).catch((error: unknown) => {
    throw shownBatchRefusal(principal, requests, error)
  })
  const results = await reached(done)
  return JSON.stringify(
    results.map((result, at) => ('entry' in result ? result.entry : requests[at]!).path),
  )
}

/** Runs writes to several paths after all earlier ones of the socket, once there is room for them. */
function writeAlone<T>(
  { state, order, capacity, connection }: Performer,
  requests: readonly WriteRequest[],
  write: () => Promise<T>,
): Promise<T> {
  const weight = requests.reduce((sum, request) => sum + state.weightOf(request), 0)
  return order.runAlone(() =>
    weight < SMALL_BYTES
      ? turnEnd().then(write)
      : capacity.perform(connection.caller, weight, write),
  )
}

function refusalOf(principal: Principal, writes: readonly ClientWrite[]): SkerryError | undefined {
  try {
    for (const { kind, path } of writes) assertMay(principal, verbOf(kind), path)
    return undefined
  } catch (error) {
    if (error instanceof SkerryError) return error
    throw error
  }
}
