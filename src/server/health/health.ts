import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import type { NodeReport } from '../../core/fleet/report.ts'
import type { Trouble } from '../../store/engine.ts'
import type { PartDamage, Space } from '../../store/disk-health.ts'
import type { Store } from '../../store/store.ts'
import type { SyncStatus } from '../../sync/status.ts'
import { MONITORS } from '../access/policy.ts'
import type { RefusedWrites } from '../sockets/refused.ts'
import type { NegativeCount } from './below-zero.ts'
import type { OverruledVersion } from './overruled.ts'
import type { UnsharedEntries } from './unshared.ts'
import type { IndexStatus } from '../../state/indexes/index.ts'

/** What `GET /_skerry/status` says of this node. */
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
  /** Whether the disk takes writes: `full`, deletes only; `failed`, none. */
  readonly disk: 'ok' | Trouble['kind']
  /** Room on that disk, or in the memory of Redis; undefined without a known limit. */
  readonly space?: Space | undefined
  /** Number of records on the disk that are damaged and not replaced yet, and the first ones: paths, or keys of other records. */
  readonly damagedCount: number
  readonly damaged: readonly string[]
  /** Acknowledged writes that the disk had lost, in words, if it had; until the node is started again. */
  readonly lostWrites?: string
  /** Versions that readers don't see yet, as they are stamped ahead: the clock of their node was wrong. At most 1,000. */
  readonly deferred: number
  /** Error of the disk, if it takes no writes. */
  readonly diskError?: string
  /**
   * Faults of files of tokens, keys, secrets or certificates that changed and can't be read: what they held
   * before goes on to hold.
   */
  readonly accessErrors: readonly string[]
  /** True if this server runs the links; false while another one that shares its store does. */
  readonly leads: boolean
  readonly uptimeMs: number
  /** Open WebSockets, links included. */
  readonly sockets: number
  /** Paths and globs that somebody watches. */
  readonly watched: number
  /** The indexes, how far each is built, and values of unique members that several entries have. */
  readonly indexes: readonly IndexStatus[]
  /** The version of the folder at `/`, and why newer files there are not served. Only with the option `app`. */
  readonly app?: { readonly version: string; readonly problem: string | undefined }
  /** Writes of clients that are connected and keep them, as this node refuses them. */
  readonly refusedWrites: ReturnType<RefusedWrites['status']>
  /** The versions that were overruled last by writers who can't have known of them; `sync.conflicts` counts all. */
  readonly overruled: readonly OverruledVersion[]
  /** Counts that are below 0, of the 20 entries that changed last among those since the node started. */
  readonly belowZero: readonly NegativeCount[]
  /** Entries that no other node gets, as no shared key covers them. */
  readonly unshared: readonly UnsharedEntries[]
  /** What is shared with other nodes, and how that goes. */
  readonly sync: SyncStatus
  /** How all nodes are, as far as this one knows: what each reports of itself and of its peers, this one first. */
  readonly fleet: readonly NodeReport[]
}

/** The most damaged records that are named. */
const MAX_DAMAGED = 20

/**
 * The status of a store.
 * @param besides what lies beside it
 */
export function storeStatus(
  { epoch, run, seq, durable, disk }: Store,
  besides: readonly PartDamage[],
) {
  const { trouble, damage } = disk ?? {}
  const parts: PartDamage[] = [...(damage === undefined ? [] : [['', damage] as const]), ...besides]
  const named = parts.flatMap(([part, each]) =>
    each.list(MAX_DAMAGED).map((key) => (part === '' ? key : `${part}: ${key}`)),
  )
  const lost = parts.flatMap(([part, each]) =>
    each.lost === undefined ? [] : [part === '' ? each.lost : `${part}: ${each.lost}`],
  )
  return {
    ...{ epoch, run, seq, durable, disk: trouble?.kind ?? ('ok' as const) },
    damagedCount: parts.reduce((sum, [, { count }]) => sum + count, 0),
    damaged: named.slice(0, MAX_DAMAGED),
    ...(lost.length > 0 && { lostWrites: lost.join('; ') }),
    ...(trouble && { diskError: trouble.why }),
  }
}

/**
 * The routes by which operators and balancers ask how the node is.
 * @param fresh waits a moment for figures that are counted from time to time
 * @param isFilled false while balancers are to wait for the first sync
 */
export function healthRoutes(
  app: FastifyInstance,
  status: () => NodeStatus,
  { fresh, isFilled }: { fresh: () => Promise<void>; isFilled: () => Promise<boolean> },
): void {
  app.get('/healthz', { config: { access: 'nothing' } }, async () => ({ status: 'ok' }))
  app.get('/readyz', { config: { access: 'nothing' } }, async () => {
    const { ready, disk } = status()
    // The error of the disk names files, which is for those who may see the status.
    if (disk === 'full') throw skerryError('STORE_FULL', 'the status of the node says more')
    if (disk === 'failed') throw skerryError('STORE_FAILED', 'the status of the node says why')
    if (!ready) throw skerryError('NOT_READY')
    if (!(await isFilled())) throw skerryError('NOT_SYNCED')
    return { status: 'ready' }
  })
  app.get('/_skerry/status', { config: { access: MONITORS } }, async () => {
    await fresh()
    return status()
  })
}
