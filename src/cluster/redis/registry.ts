import { parseMember } from '../member.ts'
import type { Member } from '../member.ts'
import { NoticeListeners } from '../registry/notices.ts'
import { LOG_LENGTH } from '../registry/registry.ts'
import type {
  Change,
  Checkpoint,
  CheckpointAnswer,
  ClaimAnswer,
  CommitAnswer,
  Head,
  Leadership,
  Notice,
  Proposal,
  Registry,
  Right,
  Session,
  SessionAnswer,
  Snapshot,
} from '../registry/registry.ts'
import { formatTable, readStoredTable } from '../ring/table.ts'
import { messageOf, skerryError, skerryErrorFrom, SkerryError } from '../../core/errors.ts'
import {
  channelOf,
  clientSettings,
  connect,
  isRefusal,
  mastersOf,
  subscribe,
} from './connection.ts'
import { FailoverWarning } from './failover.ts'
import type { ChainableCommander, Client, RedisOptions } from './connection.ts'
import { SCRIPT_KEYS, scripts } from './scripts.ts'
import type { ScriptName } from './scripts.ts'

const PIPELINE = 1_000
/** Maximum number of set members per Redis command, so that no command blocks Redis for long. */
const SET_BATCH = 1_000
const SCAN_BATCH = 1_000

/** A cluster registry stored in Redis or Valkey. `README.md` describes its keys. */
export class RedisRegistry implements Registry {
  readonly #options: RedisOptions
  readonly #base: string
  /** Made by `open`, which loads the driver. */
  #clients: readonly [commands: Client, subscriber: Client] | undefined
  readonly #listeners = new NoticeListeners()
  readonly #closing = new AbortController()
  readonly #failover: FailoverWarning
  readonly #warn: ((message: string) => void) | undefined
  /** The run id of the Redis process that answered last. */
  #runId: string | undefined
  #slots = 0
  /**
   * True if the last change of work keys (job names) failed, although Redis may have applied it. The next change then
   * notifies the workers, even if it alters nothing itself.
   */
  #hasUncountedChange = false

  constructor(
    options: RedisOptions,
    prefix: string,
    name: string,
    warn?: (message: string) => void,
  ) {
    this.#options = options
    this.#warn = warn
    this.#failover = new FailoverWarning(warn)
    // The braces are a hash tag: Redis Cluster keeps all these keys on one shard.
    this.#base = clientSettings(options).isCluster ? `${prefix}:{${name}}:` : `${prefix}:${name}:`
  }

  get #client(): Client {
    if (this.#clients === undefined) throw skerryError('REGISTRY_UNAVAILABLE', 'it is not open')
    return this.#clients[0]
  }

  #prepared(client: Client, subscriber: Client) {
    for (const [script, lua] of scripts) {
      const numberOfKeys = SCRIPT_KEYS.length + (script === 'skerrySaveCheckpoint' ? 1 : 0)
      client.defineCommand(script, { numberOfKeys, lua })
    }
    subscriber.on('message', (_channel: string, text: string) => this.#listeners.receive(text))
    return [client, subscriber] as const
  }

  async open(slots: number): Promise<void> {
    const { timeoutMs } = this.#options
    const { newClient } = await import('./driver.ts')
    const clients = (this.#clients ??= this.#prepared(
      newClient(this.#options),
      newClient(this.#options),
    ))
    try {
      this.#closing.signal.throwIfAborted()
      await Promise.all(clients.map((client) => connect(client, timeoutMs, this.#closing.signal)))
    } catch (error) {
      await this.close()
      throw skerryErrorFrom(error, 'REGISTRY_UNAVAILABLE', messageOf(error))
    }
    const policy = await this.#orUnavailable(() => findEvictingPolicy(this.#client))
    if (policy !== undefined) throw skerryError('REGISTRY_EVICTS', policy)
    const agreed = Number(await this.#script('skerryOpen', slots))
    if (agreed !== slots) {
      throw skerryError('CLUSTER_MISMATCH', 'the number of slots', agreed, slots)
    }
    this.#slots = slots
    await this.#orUnavailable(() => subscribe(clients[1], this.#channel))
  }

  async close(): Promise<void> {
    this.#closing.abort()
    for (const client of this.#clients ?? []) client.disconnect()
  }

  async head(): Promise<Head> {
    const answer = (await this.#script('skerryHead', this.#slots)) as string[]
    const [run = '', version, recovering, monitor = '', term, beat, life = '', changes, unsafe] =
      answer
    this.#failover.note(unsafe === '1')
    this.#noteRunId(run.split(' ')[0]!)
    const leadership = { monitor, term: Number(term), beat: Number(beat) }
    const about = { run, life, keysStamp: `${run} ${changes}`, version: Number(version) }
    return { ...about, recovering: recovering === '1', leadership }
  }

  async read(): Promise<Snapshot> {
    const [head, rows, table] = (await this.#atomically((multi) =>
      multi
        .hmget(this.#key('head'), 'run', 'life', 'version')
        .hgetall(this.#key('members'))
        .get(this.#key('table')),
    )) as [(string | null)[], Record<string, string>, string | null]
    const [run, life, version] = head
    const members: Member[] = []
    const faults: Error[] = []
    for (const [id, row] of Object.entries(rows)) {
      try {
        members.push(parseMember(id, row))
      } catch (error) {
        faults.push(error as SkerryError)
      }
    }
    const kept = readStoredTable(table, this.#slots)
    const about = { run: `${run} ${life}`, version: Number(version) }
    faults.push(...kept.faults)
    return { ...about, members, owners: kept.owners, faults }
  }

  async changesAfter(run: string, version: number): Promise<Change[] | undefined> {
    const [head, records] = (await this.#atomically((multi) =>
      multi
        .hmget(this.#key('head'), 'run', 'life', 'version')
        .xrange(this.#key('log'), `${version + 1}-0`, '+', 'COUNT', LOG_LENGTH + 1),
    )) as [(string | null)[], [id: string, fields: string[]][]]
    const [held, life, latest] = head
    if (`${held} ${life}` !== run || records.length !== Number(latest) - version) return undefined
    return changesIn(records.map(([, [, text = '']]) => text))
  }

  async commit(proposal: Proposal): Promise<CommitAnswer> {
    const { base, term = '', members, left, moves, owners } = proposal
    const table = moves.length > 0 ? formatTable(owners) : ''
    const record = JSON.stringify({ version: base + 1, members, left, moves })
    const rows = members.flatMap((member) => [member.id, JSON.stringify(member)])
    const given = [base, term, table, record, left.length, ...left, ...rows]
    return (await this.#script('skerryCommit', ...given)) as CommitAnswer
  }

  async restore({ run, version, members, owners }: Snapshot): Promise<void> {
    const rows = members.flatMap((member) => [member.id, JSON.stringify(member)])
    await this.#script('skerryRestore', run, version, owners.length, formatTable(owners), ...rows)
  }

  async addKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number> {
    return this.#changeKeys(() =>
      this.#updateSets(keys, (pipeline, key, batch) => pipeline.sadd(key, ...batch)),
    )
  }

  async removeKeys(keys: ReadonlyMap<number, readonly string[]>): Promise<number> {
    return this.#changeKeys(async () => {
      const removed = await this.#updateSets(keys, (pipeline, key, batch) =>
        pipeline.srem(key, ...batch),
      )
      for (const names of keys.values()) {
        for (let at = 0; at < names.length; at += SET_BATCH) {
          const batch = names.slice(at, at + SET_BATCH)
          await this.#orUnavailable(() => this.#client.hdel(this.#key('checkpoints'), ...batch))
        }
      }
      return removed
    })
  }

  async keysIn(slots: readonly number[]): Promise<Map<number, string[]>> {
    const found = new Map<number, string[]>()
    for (let at = 0; at < slots.length; at += PIPELINE) {
      const batch = slots.slice(at, at + PIPELINE)
      const pipeline = this.#client.pipeline()
      for (const slot of batch) pipeline.smembers(this.#keysOf(slot))
      const answers = (await this.#send(pipeline)) as string[][]
      batch.forEach((slot, index) => found.set(slot, answers[index]!))
    }
    return found
  }

  async campaign(monitor: string, seen: Leadership): Promise<number | undefined> {
    const { monitor: leader, term, beat } = seen
    const won = Number(await this.#script('skerryCampaign', monitor, leader, term, beat))
    return won === 0 ? undefined : won
  }

  async lead(term: number): Promise<boolean> {
    return (await this.#script('skerryLead', term)) === 1
  }

  async resign(term: number): Promise<void> {
    await this.#script('skerryResign', term)
  }

  async endRecovery(term: number, run: string): Promise<void> {
    await this.#script('skerryEndRecovery', term, run)
  }

  async openSession(session: string, worker: string): Promise<void> {
    await this.#script('skerryOpenSession', session, worker)
  }

  async beatSession(session: string): Promise<SessionAnswer> {
    return (await this.#script('skerryBeatSession', session)) as SessionAnswer
  }

  async sessions(): Promise<Session[]> {
    const held = await this.#orUnavailable(() => this.#client.hgetall(this.#key('sessions')))
    return Object.entries(held).map(([session, text]) => {
      const space = text.indexOf(' ')
      return { session, beat: Number(text.slice(0, space)), worker: text.slice(space + 1) }
    })
  }

  async fence(term: number, { session, beat }: Session): Promise<boolean> {
    return (await this.#script('skerryFence', term, session, beat)) === 1
  }

  async closeSession(session: string): Promise<void> {
    await this.#orUnavailable(() => this.#client.hdel(this.#key('sessions'), session))
  }

  async claim(session: string, version: number, slots: readonly number[]): Promise<ClaimAnswer> {
    const answer = await this.#script('skerryClaim', session, version, ...slots)
    if (typeof answer === 'string') return answer as ClaimAnswer
    const granted: Right[] = []
    const flat = (answer as string[]).map(Number)
    for (let at = 0; at < flat.length; at += 2) {
      granted.push({ slot: flat[at]!, epoch: flat[at + 1]! })
    }
    return { granted }
  }

  async release(session: string, version: number, slots: readonly number[]): Promise<boolean> {
    return (await this.#script('skerryRelease', session, version, ...slots)) === 1
  }

  async reassert(
    { session, worker }: Omit<Session, 'beat'>,
    rights: readonly Right[],
  ): Promise<number[] | 'closed'> {
    const pairs = rights.flatMap(({ slot, epoch }) => [slot, epoch])
    const answer = await this.#script('skerryReassert', session, worker, ...pairs)
    return answer === 'closed' ? 'closed' : (answer as string[]).map(Number)
  }

  async rights(): Promise<Map<number, string>> {
    const found = new Map<number, string>()
    let cursor = '0'
    do {
      const [next, flat] = await this.#orUnavailable(() =>
        this.#client.hscan(this.#key('rights'), cursor, 'COUNT', SCAN_BATCH),
      )
      for (let at = 0; at < flat.length; at += 2) {
        found.set(Number(flat[at]), flat[at + 1]!.split(' ')[0]!)
      }
      cursor = next
    } while (cursor !== '0')
    return found
  }

  async checkpoint(key: string): Promise<string | undefined> {
    const text = await this.#orUnavailable(() => this.#client.hget(this.#key('checkpoints'), key))
    return text ?? undefined
  }

  async saveCheckpoint(
    session: string,
    { slot, epoch }: Right,
    { key, text }: Checkpoint,
  ): Promise<CheckpointAnswer> {
    const given = [this.#keysOf(slot), session, slot, epoch, key, text]
    const answer = await this.#script('skerrySaveCheckpoint', ...given)
    return answer as CheckpointAnswer
  }

  async publish(notice: Notice): Promise<void> {
    await this.#orUnavailable(() => this.#client.publish(this.#channel, JSON.stringify(notice)))
  }

  subscribe(listener: (notice: Notice) => void): () => void {
    return this.#listeners.subscribe(listener)
  }

  /** Redis replicates asynchronously, so no setting rules out a loss in a failover. */
  #noteRunId(runId: string): void {
    const hasChanged = this.#runId !== undefined && this.#runId !== runId
    this.#runId = runId
    if (!hasChanged) return
    this.#warn?.(
      'the Redis of the registry has failed over or restarted, and may have lost its last writes: ' +
        'repeat any recent distribute or release; a job whose last checkpoint was lost may repeat that work',
    )
  }

  async #updateSets(
    keys: ReadonlyMap<number, readonly string[]>,
    append: (pipeline: ChainableCommander, key: string, batch: string[]) => unknown,
  ): Promise<number> {
    let sum = 0
    let pipeline = this.#client.pipeline()
    const send = async (): Promise<void> => {
      if (pipeline.length === 0) return
      for (const count of (await this.#send(pipeline)) as number[]) sum += count
      pipeline = this.#client.pipeline()
    }
    for (const [slot, names] of keys) {
      for (let at = 0; at < names.length; at += SET_BATCH) {
        append(pipeline, this.#keysOf(slot), names.slice(at, at + SET_BATCH))
        if (pipeline.length >= PIPELINE) await send()
      }
    }
    await send()
    return sum
  }

  /** Adds or removes work keys, then increments a counter so that workers notice the change. */
  async #changeKeys(change: () => Promise<number>): Promise<number> {
    try {
      const changed = await change()
      if (changed > 0 || this.#hasUncountedChange) {
        this.#hasUncountedChange = false
        await this.#orUnavailable(() => this.#client.hincrby(this.#key('head'), 'keyChanges', 1))
      }
      return changed
    } catch (error) {
      this.#hasUncountedChange = true
      throw error
    }
  }

  async #script(name: ScriptName, ...given: (string | number)[]): Promise<unknown> {
    const keys = SCRIPT_KEYS.map((key) => this.#key(key))
    // `defineCommand` adds the scripts as methods that the types don't know.
    const run = (this.#client as unknown as Record<ScriptName, Script>)[name]
    return this.#orUnavailable(() => run.call(this.#client, ...keys, ...given))
  }

  async #atomically(build: (multi: ChainableCommander) => ChainableCommander): Promise<unknown[]> {
    return this.#send(build(this.#client.multi()))
  }

  async #send(pipeline: ChainableCommander): Promise<unknown[]> {
    const answers = await this.#orUnavailable(() => pipeline.exec())
    return (answers ?? []).map(([error, value]) => {
      if (error) throw skerryErrorFrom(error, 'REGISTRY_UNAVAILABLE', error.message)
      return value
    })
  }

  async #orUnavailable<T>(step: () => Promise<T>): Promise<T> {
    try {
      return await step()
    } catch (error) {
      throw skerryErrorFrom(error, 'REGISTRY_UNAVAILABLE', messageOf(error))
    }
  }

  get #channel(): string {
    return channelOf(this.#client, this.#key('notices'))
  }

  #key(name: string): string {
    return this.#base + name
  }

  #keysOf(slot: number): string {
    return this.#key(`keys:${slot}`)
  }
}

/**
 * Parses records of the change log. Returns undefined if one is unreadable, so that the caller reloads the full state.
 */
function changesIn(records: readonly string[]): Change[] | undefined {
  try {
    return records.map((text) => JSON.parse(text) as Change)
  } catch {
    return undefined
  }
}

/** Returns the policy of a server that may evict any key when its memory is full. */
async function findEvictingPolicy(client: Client): Promise<string | undefined> {
  for (const node of mastersOf(client)) {
    try {
      const [, policy = ''] = await node.config('GET', 'maxmemory-policy')
      if (policy.startsWith('allkeys-')) return policy
    } catch (error) {
      // Hosted servers often forbid `CONFIG GET`; the registry works without it.
      if (!isRefusal(error)) throw error
    }
  }
  return undefined
}

type Script = (...given: (string | number)[]) => Promise<unknown>
