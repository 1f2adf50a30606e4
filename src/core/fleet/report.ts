import { NODE_ID } from '../entry.ts'
import { MAX_MIGRATED_PATTERNS, MAX_MIGRATION_STEPS } from '../migration.ts'
import { type Diagnosis, type Finding, FINDING_KINDS, type OnlyHere } from './findings.ts'

/** Limit on the JSON text of a node's report on itself and its peers. A leader with 1,000 peers fits. */
const MAX_REPORT_CHARACTERS = 256 * 1024

/** The most findings of one node that travel to others. The most urgent ones do. */
export const MAX_REPORTED_FINDINGS = 20

const MAX_TEXT_CHARACTERS = 1024

/** The time span over which a node counts the disconnects of each peer. */
export const LOSS_WINDOW_MS = 900_000

export interface DiskReport {
  /** The writes that the disk accepts: all (`ok`), only deletes (`full`), or none (`failed`). */
  readonly state: 'ok' | 'full' | 'failed'
  /** True if the state is `failed` because another program has locked the database. */
  readonly locked?: boolean | undefined
  /** The time since which writes are refused, in milliseconds since the epoch. */
  readonly refusingSinceMs?: number | undefined
  /** Used share of the file system, from 0 to 1; omitted if unknown. */
  readonly used?: number | undefined
  /** The number of damaged records that await repair; omitted if 0. */
  readonly damaged?: number | undefined
  /** The usage of a nearly full disk in bytes, by category such as `files`, largest first. */
  readonly filledBy?: readonly (readonly [what: string, bytes: number])[] | undefined
  /** Set if the data is on PostgreSQL instead of a disk. */
  readonly medium?: 'postgres'
}

export interface BackupReport {
  /** True if the node takes scheduled or continuous backups. */
  readonly isScheduled: boolean
  /** The time of its last whole backup, in Unix milliseconds. */
  readonly lastMs?: number | undefined
  /** Set if it has a continuous backup: the age of the oldest write or file that a restore would lack, or 0. */
  readonly behindMs?: number | undefined
}

/** The migration of one path or glob at one node. */
export interface MigrationReport {
  readonly pattern: string
  /** Equal at nodes with the same steps. */
  readonly checksum: string
  /** The entries that the backfill has yet to migrate; omitted until they are counted. */
  readonly left?: number | undefined
  readonly unconverted: number
  /** True if there may be more unconverted entries than were counted. */
  readonly hasMoreUnconverted: boolean
  readonly oldFields: readonly {
    readonly field: string
    readonly retired: boolean
    /** The time of the last write to the field that this node has translated, in Unix milliseconds. */
    readonly writtenMs?: number | undefined
  }[]
}

/** A peer as the reporting node sees it. */
export interface PeerReport {
  readonly id: string
  readonly linked: boolean
  /** The time of the last connect or disconnect of the peer, in Unix milliseconds; omitted if unknown. */
  readonly sinceMs?: number | undefined
  /** The time at which the previous connection to the peer closed, in Unix milliseconds. */
  readonly endedMs?: number | undefined
  /** True if the peer is the leader of the reporting node. */
  readonly leads?: boolean | undefined
  /** False if the peer keeps its data in memory only. Default true. */
  readonly durable?: boolean | undefined
  /** The last measured offset of the peer's clock from the reporting node's clock; positive if the peer is ahead. */
  readonly clockOffsetMs?: number | undefined
  /** The number of changes that the peer has not acknowledged; omitted if 0. */
  readonly missing?: number | undefined
  /** The time of the oldest change that the peer lacks, in milliseconds since the epoch. */
  readonly behindSinceMs?: number | undefined
  /** True if the peer may lack more changes than the field `missing` counts. */
  readonly more?: boolean | undefined
  /** The id of another node that now answers at the peer's address. */
  readonly replacedBy?: string | undefined
}

/** A node's description of itself and its peers. Nodes pass reports on, so one may be of any release. */
export interface NodeReport extends Diagnosis {
  readonly id: string
  /** The report's creation time by the reporting node's clock, in Unix milliseconds. The newest report wins. */
  readonly madeMs: number
  readonly version: string
  /** The version of the web app that the node serves; see the option `app`. */
  readonly app?: string | undefined
  readonly migrations?: readonly MigrationReport[] | undefined
  readonly startedMs?: number | undefined
  /** The result of {@link allLinkedSinceMs} for the peers that were left out of this report. */
  readonly othersLinkedMs?: number | undefined
  /** The scheme, host and port of the node's dashboard. */
  readonly url?: string | undefined
  readonly disk?: DiskReport | undefined
  /** Omitted by release 0.9.0, and for a peer with limited permissions. */
  readonly backup?: BackupReport | undefined
  readonly peers: readonly PeerReport[]
}

/** Parses and checks a node's report; undefined if it is invalid. Unknown fields are dropped. */
export function readReport(text: string): NodeReport | undefined {
  if (text.length > MAX_REPORT_CHARACTERS) return undefined
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return undefined
  }
  const {
    id,
    madeMs,
    version,
    app,
    migrations,
    startedMs,
    othersLinkedMs,
    url,
    disk,
    backup,
    peers,
    findings,
    onlyHere,
    filesToFetch,
  } = fieldsOf(value)
  if (!isNodeId(id) || !isNumber(madeMs) || !Array.isArray(peers)) return undefined
  return {
    id,
    madeMs,
    version: typeof version === 'string' ? version.slice(0, MAX_VERSION_CHARACTERS) : '',
    app: typeof app === 'string' && /^\w{1,64}$/.test(app) ? app : undefined,
    migrations: listIn(migrations, (each) => migrationIn(fieldsOf(each)), MAX_MIGRATED_PATTERNS),
    startedMs: numberIn(startedMs),
    url: typeof url === 'string' && ORIGIN.test(url) ? url : undefined,
    disk: disk === undefined ? undefined : diskIn(fieldsOf(disk)),
    backup: backup === undefined ? undefined : backupIn(fieldsOf(backup)),
    peers: peers.map(fieldsOf).flatMap(peerIn),
    findings: listIn(findings, (finding) => findingIn(fieldsOf(finding))),
    onlyHere: readOnlyHere(onlyHere),
    filesToFetch: numberIn(filesToFetch),
    othersLinkedMs: numberIn(othersLinkedMs),
  }
}

/** Validates a peer's list of the data that only it has; undefined if the value is not an array. */
export function readOnlyHere(value: unknown): OnlyHere[] | undefined {
  return listIn(value, (each) => {
    const { what, path, stays } = fieldsOf(each)
    return { what: textIn(what) ?? 'data', path: textIn(path), stays: stays === true }
  })
}

function findingIn({ kind, urgency, node, says, advice, command, paths }: Fields): Finding {
  return {
    // A later release may have more kinds.
    kind: FINDING_KINDS.find((known) => known === kind) ?? 'other',
    urgency: urgency === 'now' ? urgency : 'later',
    node: isNodeId(node) ? node : undefined,
    says: textIn(says) ?? '',
    advice: textIn(advice) ?? '',
    command: typeof command === 'string' && COMMAND.test(command) ? command : undefined,
    paths: listIn(paths, (path) => textIn(path) ?? ''),
  }
}

/** Matches a command that is safe to paste into a shell. An operator may do that with one that a peer has sent. */
const COMMAND = /^skerry( [\w.:/-]{1,64}| '[\w./*-]{1,200}'){1,6}$/

/** Shortens a peer's text, and removes terminal control characters. */
function textIn(value: unknown): string | undefined {
  if (typeof value !== 'string') return undefined
  return value.slice(0, MAX_TEXT_CHARACTERS).replace(/\p{Cc}/gu, ' ')
}

function listIn<T>(
  value: unknown,
  read: (each: unknown) => T,
  most = MAX_REPORTED_FINDINGS,
): T[] | undefined {
  return Array.isArray(value) ? value.slice(0, most).map(read) : undefined
}

const MAX_VERSION_CHARACTERS = 64

/** Matches a URL of only scheme, host and port. The dashboard links to URLs from peers, so others are dropped. */
const ORIGIN = /^https?:\/\/([\w.-]{1,253}|\[[\da-f:.]{2,45}\])(:\d{1,5})?$/i

type Fields = Readonly<Record<string, unknown>>

function diskIn(disk: Fields): DiskReport {
  const { state, locked, refusingSinceMs, used, damaged, medium, filledBy } = disk
  return {
    state: state === 'full' || state === 'failed' ? state : 'ok',
    ...(state === 'failed' && locked === true && { locked }),
    refusingSinceMs: numberIn(refusingSinceMs),
    used: numberIn(used),
    damaged: numberIn(damaged),
    filledBy: listIn(filledBy, (each) => {
      const { 0: what, 1: bytes } = fieldsOf(each)
      return [textIn(what) ?? '', numberIn(bytes) ?? 0] as const
    }),
    ...(medium === 'postgres' && { medium }),
  }
}

function backupIn({ isScheduled, lastMs, behindMs }: Fields): BackupReport {
  return {
    isScheduled: isScheduled === true,
    lastMs: numberIn(lastMs),
    behindMs: numberIn(behindMs),
  }
}

function migrationIn(migration: Fields): MigrationReport {
  const { pattern, checksum, left, unconverted, hasMoreUnconverted, oldFields } = migration
  const oldFieldIn = (each: unknown) => {
    const { field, retired, writtenMs } = fieldsOf(each)
    return { field: textIn(field) ?? '', retired: retired === true, writtenMs: numberIn(writtenMs) }
  }
  return {
    pattern: textIn(pattern) ?? '',
    checksum: textIn(checksum) ?? '',
    left: numberIn(left),
    unconverted: numberIn(unconverted) ?? 0,
    hasMoreUnconverted: hasMoreUnconverted === true,
    oldFields: listIn(oldFields, oldFieldIn, MAX_MIGRATION_STEPS) ?? [],
  }
}

function peerIn(peer: Fields): PeerReport[] {
  const { id, linked, leads, durable, more, replacedBy } = peer
  if (!isNodeId(id)) return []
  return [
    {
      id,
      linked: linked === true,
      sinceMs: numberIn(peer['sinceMs']),
      endedMs: numberIn(peer['endedMs']),
      leads: leads === true,
      durable: durable !== false,
      clockOffsetMs: numberIn(peer['clockOffsetMs']),
      missing: numberIn(peer['missing']),
      behindSinceMs: numberIn(peer['behindSinceMs']),
      more: more === true,
      replacedBy: isNodeId(replacedBy) ? replacedBy : undefined,
    },
  ]
}

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

function isNodeId(value: unknown): value is string {
  return typeof value === 'string' && NODE_ID.test(value)
}

function isNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value)
}

function numberIn(value: unknown): number | undefined {
  return isNumber(value) ? value : undefined
}

/** A node's sync state with its leader, as reported to clients. */
export interface LeaderStanding {
  /** The leader's node id, or the leader's address if this node has never connected to it. */
  readonly id: string
  /** True while this node is connected to its leader and has finished the initial sync of all replicated paths. */
  readonly inStep: boolean
  /** The time of the last disconnect from the leader, in Unix ms. Absent if in sync or never connected. */
  readonly sinceMs?: number
}

/** Stands for a link that is down. JSON has no Infinity. */
export const NOT_LINKED_MS = 8.64e15

/** Returns the Unix time since which all peers in the reports, but for one, are linked; 0 if there are none. */
export function allLinkedSinceMs(reports: readonly NodeReport[], exceptId?: string): number {
  let lastMs = 0
  for (const { peers, othersLinkedMs = 0 } of reports) {
    lastMs = Math.max(lastMs, othersLinkedMs)
    for (const { id, linked, durable, sinceMs = 0 } of peers)
      if (id !== exceptId && (linked || durable !== false))
        lastMs = Math.max(lastMs, linked ? sinceMs : NOT_LINKED_MS)
  }
  return lastMs
}
