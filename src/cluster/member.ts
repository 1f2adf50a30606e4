import { messageOf, skerryError } from '../core/errors.ts'
import { assertId, assertWeight } from './ring/ring.ts'

/** The status of a member, from its health checks. */
export type MemberStatus = 'alive' | 'suspect' | 'dead'

/** A joining member: its address, and its share of the work. */
export interface MemberInput {
  /** Any non-empty string, unique in the cluster. */
  id: string
  /** Host name or IP address, optionally with `http://` (the default) or `https://`. */
  address: string
  /** Port of the health check, 1 to 65,535. */
  port: number
  /** Path of the health check; default `/`. */
  path?: string
  /** The member's availability zone. Default none. */
  zone?: string
  /** The member's region. Default none. */
  region?: string
  /** Relative share of the work, from 0 (none) to 1,000; default 1. */
  weight?: number
  /** Application metadata: any JSON value, stored and returned with the member. */
  meta?: unknown
  /**
   * False for a program that stores no events, so that an event log in this cluster does not count it as a node. A
   * member that has joined without this mark counts until it leaves. Default true.
   */
  keepsEvents?: boolean
}

/** A member of a cluster, with its address and health. All processes of the cluster see the same record. */
export interface Member extends Readonly<Required<Omit<MemberInput, 'keepsEvents'>>> {
  /** False if the member stores no events; otherwise absent. */
  readonly keepsEvents?: boolean
  readonly status: MemberStatus
  /** False while the member's health check returns 503: alive, but not accepting work. */
  readonly ready: boolean
  /** True while the member's work is being moved to other members. */
  readonly draining: boolean
  /** Consecutive failed health checks. */
  readonly failures: number
  /**
   * A number that grows each time the member rejoins or is reset, so that older health check
   * results are ignored.
   */
  readonly incarnation: number
  /**
   * Grace period in which a restarting member keeps its work, in milliseconds. 0 or absent unless
   * it is restarting.
   */
  readonly restartGraceMs?: number
  /** True if the member runs a worker, the part of a process that executes jobs. */
  readonly hasWorker?: boolean
  /**
   * True from the stop of the member's worker until it starts another one, or joins again. Also true while the worker
   * takes no slots because its shared consumer is cut off from the other members.
   */
  readonly workerStopped?: boolean
  /** True from a graceful shutdown until the member returns. */
  readonly stopped?: boolean
  /**
   * Time of the member's shutdown or first failed health check, in milliseconds since 1970. Absent
   * while it is healthy.
   */
  readonly awaySinceMs?: number
}

/** A member as the registry stores it. */
export interface StoredMember extends Member {
  /**
   * While the member has no slots, those that it owned last, such as `0-40,55`. They are stored since a restarted
   * process computes its own return.
   */
  readonly formerSlots?: string
}

/**
 * Applies the result of a health check to a member.
 *
 * @param nowMs the wall clock
 */
export function withHealth(
  { stopped = false, awaySinceMs, ...member }: Member,
  { status, ready, failures }: Pick<Member, 'status' | 'ready' | 'failures'>,
  nowMs: number,
): Member {
  const found = { ...member, status, ready, failures }
  // A stopping member still answers with 503, which does not count as its return.
  if (status === 'alive' && (ready || !stopped)) return found
  return { ...found, awaySinceMs: awaySinceMs ?? nowMs, ...(stopped && { stopped }) }
}

/**
 * Returns the members that can be assigned work. If any live member runs a worker, only such
 * members qualify.
 */
export function workforceOf(members: Iterable<Member>): Member[] {
  const living = [...members].filter(({ status, weight }) => status !== 'dead' && weight > 0)
  const working = living.filter(({ hasWorker = false }) => hasWorker)
  return (working.length > 0 ? working : living).filter(isReady)
}

/** True during a member's restart grace period, when health checks are suspended. */
export function isRestarting({ restartGraceMs = 0 }: Member): boolean {
  return restartGraceMs > 0
}

/** True if the member is alive, ready and not draining. Its weight is not considered. */
export function isReady(member: Member): boolean {
  return member.status !== 'dead' && member.ready && !member.draining
}

/** True unless the member is marked, since an unmarked one may hold replicas. */
export function keepsEvents(member: Member): boolean {
  return member.keepsEvents !== false
}

/** Removes the mark. A node that restarts without events still has its replicas, which no consumer may skip. */
export function asEventNode({ keepsEvents: _, ...member }: Member): Member {
  return member
}

/** A member's read-only fields. `join` ignores them, so that it accepts objects from the member list as input. */
const READ_ONLY_FIELDS = [
  ...['status', 'ready', 'draining', 'failures', 'incarnation', 'restartGraceMs', 'hasWorker'],
  ...['workerStopped', 'stopped', 'awaySinceMs', 'slots'],
]
const INPUT_FIELDS = [
  'id',
  'address',
  'port',
  'path',
  'zone',
  'region',
  'weight',
  'meta',
  'keepsEvents',
]

/**
 * Refuses unknown fields, so that a typo is not silently ignored.
 *
 * @throws SKERRY_MEMBER_INVALID
 */
export function assertFieldsKnown(input: unknown): asserts input is object {
  if (typeof input !== 'object' || input === null) {
    throw skerryError('MEMBER_INVALID', 'id', undefined, 'give an object with id, address and port')
  }
  for (const [field, value] of Object.entries(input)) {
    if (INPUT_FIELDS.includes(field) || READ_ONLY_FIELDS.includes(field)) continue
    throw skerryError('MEMBER_INVALID', field, value, `there is ${INPUT_FIELDS.join(', ')}`)
  }
}

export function newMember(input: MemberInput, incarnation: number): Member {
  const { id, address, port, path = '/', zone = '', region = '', weight = 1, meta = null } = input
  assertId(id)
  assertText('id', id)
  assertAddress(address)
  if (!Number.isInteger(port) || port < 1 || port > 65_535) {
    throw skerryError('MEMBER_INVALID', 'port', port, 'give a whole number from 1 to 65535')
  }
  assertWeight(weight)
  assertText('path', path)
  assertText('zone', zone)
  assertText('region', region)
  if (input.keepsEvents !== undefined && typeof input.keepsEvents !== 'boolean')
    throw skerryError('MEMBER_INVALID', 'keepsEvents', input.keepsEvents, 'give true or false')
  const fields = { id, address, port, path: rooted(path), zone, region, weight, meta: json(meta) }
  const mark = input.keepsEvents === false && { keepsEvents: false }
  return {
    ...fields,
    ...mark,
    status: 'alive',
    ready: true,
    draining: false,
    failures: 0,
    incarnation,
  }
}

/** The URL of the member's health check: `http(s)://address:port/path`. */
export function probeUrl({
  address,
  port,
  path,
}: Pick<Member, 'address' | 'port' | 'path'>): string {
  const [, scheme = 'http', host = address] = /^(https?):\/\/(.*)$/.exec(address) ?? []
  const bracketed = host.includes(':') && !host.startsWith('[') ? `[${host}]` : host
  return `${scheme}://${bracketed}:${port}${path}`
}

export function parseMember(id: string, text: string): StoredMember {
  try {
    const row = JSON.parse(text) as StoredMember
    const { status, ready, draining, failures, incarnation } = row
    const { restartGraceMs = 0, hasWorker = false, stopped = false, awaySinceMs = 0 } = row
    if (row.id !== id) throw skerryError('MEMBER_INVALID', 'id', row.id, 'the row has another id')
    const isValid =
      ['alive', 'suspect', 'dead'].includes(status) &&
      typeof ready === 'boolean' &&
      typeof draining === 'boolean' &&
      Number.isSafeInteger(failures) &&
      Number.isSafeInteger(incarnation) &&
      Number.isSafeInteger(restartGraceMs) &&
      Number.isSafeInteger(awaySinceMs) &&
      typeof hasWorker === 'boolean' &&
      typeof stopped === 'boolean'
    if (!isValid)
      throw skerryError('MEMBER_INVALID', 'status', status, 'a field is missing or wrong')
    const member = { ...newMember(row, incarnation), status, ready, draining, failures }
    return {
      ...member,
      ...(restartGraceMs > 0 && { restartGraceMs }),
      ...(hasWorker && { hasWorker }),
      ...(row.workerStopped === true && { workerStopped: true }),
      ...(stopped && { stopped }),
      ...(awaySinceMs > 0 && { awaySinceMs }),
      ...(typeof row.formerSlots === 'string' && { formerSlots: row.formerSlots }),
    }
  } catch (error) {
    throw skerryError('REGISTRY_ROW_INVALID', id, messageOf(error))
  }
}

const ADDRESS = /^(https?:\/\/)?(\[[0-9A-Fa-f:.]+\]|[0-9A-Fa-f]*:[0-9A-Fa-f:.]+|[A-Za-z0-9._-]+)$/

function assertAddress(address: unknown): void {
  if (typeof address === 'string' && address.length <= TEXT_MAX && ADDRESS.test(address)) return
  const why = 'give a host name or an IP address, with http:// or https:// before it or nothing'
  throw skerryError('MEMBER_INVALID', 'address', address, why)
}

const TEXT_MAX = 1_024

function assertText(field: string, value: unknown): void {
  if (typeof value === 'string' && value.length <= TEXT_MAX && value.isWellFormed()) return
  const why = `give a well-formed string of at most ${TEXT_MAX} characters`
  throw skerryError('MEMBER_INVALID', field, value, why)
}

const META_MAX = 16_384

/** Serialises and parses a member's metadata, so that this process sees the same value as all others. */
function json(meta: unknown): unknown {
  try {
    const text = JSON.stringify(meta)
    if (text.length <= META_MAX) return JSON.parse(text)
  } catch {
    // A cycle, a bigint or undefined is refused below, like data that is too long.
  }
  const why = `give what JSON can carry, at most ${META_MAX} characters`
  throw skerryError('MEMBER_INVALID', 'meta', typeof meta, why)
}

function rooted(path: string): string {
  return path.startsWith('/') ? path : `/${path}`
}
