import type { FastifyInstance } from 'fastify'
import type { UnseenDevices } from '../../core/devices.ts'
import { skerryError } from '../../core/errors.ts'
import type { NodeReport } from '../../core/fleet/report.ts'
import type { Trouble } from '../../store/engine.ts'
import type { PartDamage, Space } from '../../store/disk-health.ts'
import type { Store } from '../../store/store.ts'
import type { SyncStatus } from '../../sync/status.ts'
import type { Principal } from '../access/access.ts'
import { MONITORS } from '../access/policy.ts'
import { redactedStatus } from '../access/redaction.ts'
import type { RefusedWrites } from '../devices/refused.ts'

/** The response of `GET /_skerry/status`. */
export interface NodeStatus {
  readonly id: string
  /** The version of Skerry that runs. */
  readonly version: string
  readonly url: string
  readonly ready: boolean
  readonly epoch: string
  readonly run: string
  /** The newest durable sequence number. */
  readonly seq: number
  readonly durable: boolean
  /** The state of the disk. A `full` disk accepts only deletes, and a `failed` one no writes. */
  readonly disk: 'ok' | Trouble['kind']
  /** Used and free bytes of the data's disk; undefined if it has none, or the system can't tell. */
  readonly space?: Space | undefined
  /** The number of damaged records not yet repaired. `damaged` lists the first ones, by path or record key. */
  readonly damagedCount: number
  readonly damaged: readonly string[]
  /**
   * Describes acknowledged writes that the disk has lost, if any. Cleared by a restart, once no folder `ahead-…` is
   * left.
   */
  readonly lostWrites?: string
  /** The number of versions that are hidden for now because their timestamps lie in the future. Capped at 1,000. */
  readonly deferred: number
  /** The disk's error message, while writes are refused. */
  readonly diskError?: string
  /** True while writes are refused because another program has locked the database. `disk` is `failed` then. */
  readonly diskLocked?: boolean
  /** Errors from reloading tokens, keys, secrets or certificates. After an error, the old ones stay in use. */
  readonly accessErrors: readonly string[]
  /** True if this server runs replication. If several servers share a store, only the lease holder does. */
  readonly leads: boolean
  readonly uptimeMs: number
  /** The number of open WebSockets, including the replication links that peers have opened. */
  readonly sockets: number
  /** The number of paths and globs with subscribers. */
  readonly watched: number
  /** Offline writes that this node has rejected. Clients report them, and keep them for another attempt. */
  readonly refusedWrites: ReturnType<RefusedWrites['status']>
  /** Set while a restored node without peers has devices that have not connected since the restore. */
  readonly unseenDevices?: UnseenDevices | undefined
  /** The state of replication. */
  readonly sync: SyncStatus
  /** The latest report of each known node, with its findings and what only it has. This node's is first. */
  readonly fleet: readonly NodeReport[]
  /** With `?inquire`: the peers that did not confirm in time that they and their followers are in sync. */
  readonly unconfirmed?: readonly string[]
}

/** Limit on the damaged records that the status lists. */
const MAX_DAMAGED = 20

/**
 * Returns the part of a node's status that describes its store.
 * @param besides corruption found in the node's auxiliary databases, such as the event log
 */
export function storeStatus(
  { epoch, run, seq, durable, disk }: Store,
  besides: readonly PartDamage[],
) {
  const { trouble, damage, unrescued } = disk
  const parts: PartDamage[] = [['', damage], ...besides]
  const inPart = (part: string, text: string) => (part === '' ? text : `${part}: ${text}`)
  const named = parts.flatMap(([part, of]) => of.list(MAX_DAMAGED).map((key) => inPart(part, key)))
  const lost = [
    unrescued ?? damage.lost,
    ...besides.map(([part, of]) => of.lost && inPart(part, of.lost)),
  ].filter((why) => why !== undefined)
  return {
    ...{ epoch, run, seq, durable, disk: trouble?.kind ?? ('ok' as const) },
    damagedCount: parts.reduce((sum, [, { count }]) => sum + count, 0),
    damaged: named.slice(0, MAX_DAMAGED),
    ...(lost.length > 0 && { lostWrites: lost.join('; ') }),
    ...(trouble && { diskError: trouble.why }),
    ...(trouble?.isLocked && { diskLocked: true }),
  }
}

interface HealthSource {
  readonly status: (caller?: Principal) => NodeStatus
  /** Waits briefly for the measurements of replication lag to be refreshed. */
  readonly fresh: () => Promise<void>
  /** Asks the peers how they are now, and resolves to a function that lists those not known to be in sync. */
  readonly inquire: () => Promise<() => readonly string[]>
  /** False while a node with `waitForSync` has not finished its first sync. */
  readonly isFilled: () => Promise<boolean>
}

/** Adds the routes for liveness, readiness and status. */
export function healthRoutes(
  app: FastifyInstance,
  { status, fresh, inquire, isFilled }: HealthSource,
): void {
  const forAll = { config: { access: 'nothing', showsNoData: true } } as const
  const forMonitors = { config: { access: MONITORS, showsNoData: true } }
  app.get('/healthz', forAll, async () => ({ status: 'ok' }))
  app.get('/readyz', forAll, async ({ query }) => {
    const { ready, disk, diskLocked, leads } = status()
    if (diskLocked) throw skerryError('STORE_LOCKED')
    // The disk's error names files, so this unauthenticated route must not show it.
    if (disk === 'full') throw skerryError('STORE_FULL', "see the node's status for details")
    if (disk === 'failed') throw skerryError('STORE_FAILED', "see the node's status for the cause")
    if (!ready) throw skerryError('NOT_READY')
    if ('leads' in (query as object) && !leads) throw skerryError('LEASE_LOST')
    if (!(await isFilled())) throw skerryError('NOT_SYNCED')
    return { status: 'ready' }
  })
  app.get('/_skerry/status', forMonitors, async ({ principal, query }) => {
    const unconfirmed = 'inquire' in (query as object) && (await inquire())
    await fresh()
    const asked = unconfirmed && { unconfirmed: unconfirmed() }
    return redactedStatus({ ...status(principal), ...asked }, principal)
  })
}
