import { type Env, randomId } from '../../../core/env.ts'
import type { Entry } from '../../../core/entry.ts'
import { skerryError } from '../../../core/errors.ts'
import { FORMAT } from './layout.ts'
import {
  type Identity,
  inHistory,
  remembersRun,
  renewed,
  rewound,
} from '../../../store/epochs/identity.ts'
import type { Position } from '../../../store/store.ts'
import type { Follower } from './follower.ts'
import { formerText, type Head, parseHead, type Rewind, timestampDigits } from './head.ts'
import type { Keyspace } from './keyspace.ts'

const LOST_PAGE = 1000

interface Renewal {
  readonly before: string
  /** The lease term to check as a fencing token; empty if the operation needs no lease. */
  readonly term: string
  readonly mark?: bigint | undefined
  readonly next: Identity
  /**
   * True to treat every stored change as acknowledged by peers. Set when Redis may have lost its record of which
   * changes peers have acknowledged.
   */
  readonly all?: boolean
}

export interface EpochHost {
  readonly server: string
  readonly follower: Follower
  checkDurability(): Promise<void>
  /** Called on detecting data loss in Redis. All changes after the sequence number `to` are gone. */
  rewound(to: number): void
  /**
   * Called when the change feed gets a new id (epoch).
   * @param lost the entries that Redis has lost
   * @param own true if this server assigned the new id
   */
  renewed(head: Head, lost: readonly Entry[], own: boolean): void
}

/**
 * Reads the store's metadata, and creates the store first if there is none.
 *
 * @throws SKERRY_OPTION_INVALID if the store belongs to another node
 */
export async function findOrCreate(
  keyspace: Keyspace,
  env: Env,
  { nodeId, seq }: { readonly nodeId: string | undefined; readonly seq: number },
): Promise<Head> {
  const given = [FORMAT, nodeId ?? randomId(env), randomId(env), seq]
  const head = parseHead((await keyspace.script('skerryFound', given)) as (string | null)[])
  if (head === undefined) throw skerryError('CODEC_INVALID', 'what lies there is not a store')
  const known = head.identity.nodeId
  if (nodeId !== undefined && nodeId !== known) {
    const why = `the store on Redis belongs to node '${known}'; leave the id out, or name another store`
    throw skerryError('OPTION_INVALID', 'id', nodeId, why)
  }
  return head
}

/**
 * Tracks the store's node id and the epoch of its change feed. If Redis may have lost writes, as after a restart or
 * failover, it starts a new epoch so that peers resynchronise.
 */
export class Epochs {
  readonly #keyspace: Keyspace
  readonly #env: Env
  readonly #host: EpochHost
  #identity: Identity
  #run: string
  #syncing: Promise<void> | undefined

  constructor(keyspace: Keyspace, env: Env, host: EpochHost, identity: Identity) {
    this.#keyspace = keyspace
    this.#env = env
    this.#host = host
    this.#identity = identity
    this.#run = randomId(env)
  }

  get nodeId(): string {
    return this.#identity.nodeId
  }

  get acknowledgedTo(): number {
    return this.#identity.acknowledgedTo
  }

  /** The change feed's earlier ids, newest first. Omits those that were replaced because of data loss. */
  get formerly(): readonly string[] {
    return this.#identity.formerly.map(({ epoch }) => epoch)
  }

  get epoch(): string {
    return this.#identity.epoch
  }

  /**
   * A random id for the period since this server last won the lease. Peers get it with each change feed position, and
   * use it to detect a rollback.
   */
  get run(): string {
    return this.#run
  }

  began(run: string, { identity }: Head): void {
    this.#run = run
    this.#identity = identity
  }

  knows(position: Position): boolean {
    return inHistory(this.#identity, this.#host.follower.seq, position)
  }

  remembers(position: Position): boolean {
    return remembersRun(this.#identity, position)
  }

  /**
   * True if Redis is in the state that this server expects. False after a restart, data loss or a new change feed id.
   */
  fits(head: Head | undefined): boolean {
    if (head === undefined || !head.sameRedis || head.seq < this.#host.follower.seq) return false
    return head.identity.epoch === this.epoch
  }

  /** Adopts the change feed's id (epoch) from Redis. Assigns a new id first if Redis may have lost writes. */
  syncEpoch(): Promise<void> {
    this.#syncing ??= this.#syncEpoch().finally(() => (this.#syncing = undefined))
    return this.#syncing
  }

  /**
   * Gives the change feed a new id (epoch), which makes peers resynchronise.
   * @param mark a lower value for the store's highest timestamp. Pass it after correcting a clock that ran ahead.
   * @throws SKERRY_LEASE_LOST
   */
  async renew(term: string, mark?: bigint): Promise<void> {
    await this.#syncing
    const before = this.epoch
    // Lowering the clock loses no data, so it does not count as a rewind.
    const begin = mark === undefined ? rewound : renewed
    const next = begin(this.#env, this.#identity, this.#host.follower.seq + 1)
    const done = await this.#renew({ before, term, mark, next })
    if (!done && this.epoch === before) {
      await this.syncEpoch()
      if (this.epoch === before) throw skerryError('LEASE_LOST')
      return
    }
    const head = await this.#keyspace.head()
    if (head !== undefined && head.identity.epoch !== this.epoch) this.#adopt(head, true)
  }

  async #syncEpoch(): Promise<void> {
    const { follower } = this.#host
    const { seq } = follower
    let head = await this.#keyspace.head()
    if (!head?.sameRedis || head.seq < seq || head.identity.epoch !== this.epoch)
      await this.#host.checkDurability()
    head ??= await findOrCreate(this.#keyspace, this.#env, { nodeId: this.nodeId, seq })
    if (!head.sameRedis || head.seq < seq) {
      const next = renewed(this.#env, head.identity, seq + 1)
      // The latest acknowledgements may be lost too, so all remaining changes count as acknowledged.
      await this.#renew({
        before: head.identity.epoch,
        term: '',
        next: { ...next, formerly: [] },
        all: true,
      })
      head = (await this.#keyspace.head()) ?? head
    }
    if (head.identity.epoch !== this.epoch) this.#adopt(head, false)
  }

  async #renew({ before, term, mark, next, all }: Renewal): Promise<boolean> {
    const { server, follower } = this.#host
    const { epoch, runs, formerly, acknowledgedTo } = next
    const lowered = mark === undefined ? '' : timestampDigits(mark)
    const given = [
      ...[before, epoch, runs.at(-1)!.id, follower.seq, term, server],
      ...[this.#keyspace.channel, lowered],
      ...[formerText(formerly), all === true ? '' : acknowledgedTo],
    ]
    return Number(await this.#keyspace.script('skerryRenew', given)) === 1
  }

  #adopt(head: Head, own: boolean): void {
    const left = lastSurvivingSeq(head.rewinds, this.epoch)
    const lost = this.#lostSince(left)
    if (left < this.#host.follower.seq) this.#host.rewound(left)
    this.#identity = head.identity
    this.#run = head.identity.runs.at(-1)?.id ?? this.#run
    this.#host.renewed(head, lost, own)
  }

  /** Lists the locally cached entries that Redis may have lost in a rollback to sequence number `rewoundTo`. */
  #lostSince(rewoundTo: number): Entry[] {
    const { follower } = this.#host
    const lost = new Map<string, Entry>()
    for (let seq = rewoundTo; seq < follower.seq;) {
      const page = follower.recent(seq, LOST_PAGE)
      if (page === undefined) {
        seq = Math.max(seq + 1, follower.oldest - 1)
        continue
      }
      for (const { entry } of page.changes) lost.set(entry.path, entry)
      seq = page.upTo
    }
    return [...lost.values()]
  }
}

/** Returns the last sequence number that has survived all rollbacks since the change feed had the id `epoch`. */
function lastSurvivingSeq(rewinds: readonly Rewind[], epoch: string): number {
  const at = rewinds.findIndex((rewind) => rewind.epoch === epoch)
  return Math.min(...rewinds.slice(at + 1).map(({ to }) => to))
}
