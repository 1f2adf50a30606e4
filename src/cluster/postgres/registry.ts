import { skerryError } from '../../core/errors.ts'
import { PeriodicTask } from '../../core/periodic-task.ts'
import type { Env } from '../../core/env.ts'
import { type Member, parseMember } from '../member.ts'
import { NoticeListeners } from '../registry/notices.ts'
import type * as port from '../registry/registry.ts'
import { formatTable, readStoredTable } from '../ring/table.ts'
import { type CallOptions, Calls } from './calls.ts'

/** How often a process fetches notices. `LISTEN` would not work behind a pooler. */
const NOTICES_MS = 200

/** The most keys and slots in one call, so that heartbeats go between the parts of a large one. */
const KEYS_BATCH = 5000
const SLOTS_BATCH = 1000

type Keys = ReadonlyMap<number, readonly string[]>
type Versioned = Pick<port.Head, 'run' | 'version'>
type HeadRow = Required<port.Head> &
  port.Leadership & {
    slots: number
    key_changes: number
    changes_at_start: number
    notices: number
  }

const quoted = (text: string): string => JSON.stringify(text)
const unquoted = (json: string) => JSON.parse(json) as string

/** A cluster's registry in PostgreSQL. `schema.ts` has the tables and the verbs. */
export class PostgresRegistry implements port.Registry {
  readonly #calls: Calls
  readonly #listeners = new NoticeListeners()
  readonly #polling: PeriodicTask
  #lastNotice = 0
  #lastHead: HeadRow | undefined

  constructor(env: Env, url: string, cluster: string, options: CallOptions) {
    this.#calls = new Calls(url, cluster, options)
    // Notices may be lost. The process learns of an outage from its other calls.
    const poll = () => this.#fetchNotices().catch(() => undefined)
    this.#polling = new PeriodicTask(env, NOTICES_MS, poll)
  }

  async open(slots: number): Promise<void> {
    this.#calls.slots = slots
    const head = await this.#calls.call<HeadRow>('head')
    if (head.slots !== slots)
      throw skerryError('CLUSTER_MISMATCH', 'the number of slots', head.slots, slots)
    this.#lastNotice = head.notices
    void this.#polling.wake()
  }

  async close(): Promise<void> {
    await Promise.all([this.#polling.stop(), this.#calls.close()])
  }

  async head(): Promise<port.Head> {
    const row = await this.#calls.call<HeadRow>('head')
    if (this.#lastHead && hasLost(row, this.#lastHead)) {
      // A new life makes all processes write back the members and keys that they know.
      await this.#calls.call('endLife', { life: row.life })
      return this.head()
    }
    this.#lastHead = row
    const { run, life, version, recovering, term, beat } = row
    const leadership = { monitor: unquoted(row.monitor), term, beat }
    return {
      run,
      life,
      version,
      recovering,
      leadership,
      keysStamp: `${run} ${life} ${row.key_changes}`,
    }
  }

  async read(): Promise<port.Snapshot> {
    type Answer = Versioned & { table: string | null; rows: [string, string][] }
    const { run, version, table, rows } = await this.#calls.call<Answer>('read')
    const kept = readStoredTable(table, this.#calls.slots)
    const members: Member[] = []
    const risks = this.#calls.risks.map((risk) => skerryError('POSTGRES_RISKY', risk))
    const faults: Error[] = [...kept.faults, ...risks]
    for (const [id, row] of rows) {
      try {
        members.push(parseMember(unquoted(id), row))
      } catch (error) {
        faults.push(error as Error)
      }
    }
    return { run, version, members, owners: kept.owners, faults }
  }

  async changesAfter(run: string, version: number): Promise<port.Change[] | undefined> {
    const now = await this.#calls.call<Versioned & { changes: string[] }>('changesAfter', {
      version,
    })
    if (now.run !== run || now.changes.length !== now.version - version) return undefined
    return now.changes.map((text) => JSON.parse(text) as port.Change)
  }

  commit({ base, term, members, left, moves, owners }: port.Proposal): Promise<port.CommitAnswer> {
    const table = moves.length > 0 ? formatTable(owners) : undefined
    const change = JSON.stringify({ version: base + 1, members, left, moves })
    const rows = { members: rowsOf(members), left: left.map(quoted) }
    return this.#calls.call('commit', { base, term, table, change, ...rows })
  }

  async restore({ run, version, members, owners }: port.Snapshot): Promise<void> {
    const table = formatTable(owners)
    await this.#calls.call('restore', { run, version, table, members: rowsOf(members) })
  }

  addKeys(keys: Keys): Promise<number> {
    return this.#changeKeys('addKeys', keys)
  }

  removeKeys(keys: Keys): Promise<number> {
    return this.#changeKeys('removeKeys', keys)
  }

  async keysIn(all: readonly number[]): Promise<Map<number, string[]>> {
    const found = new Map<number, string[]>()
    for (let at = 0; at < all.length; at += SLOTS_BATCH) {
      const slots = all.slice(at, at + SLOTS_BATCH)
      for (const [slot, keys] of await this.#calls.call<[number, string][]>('keysIn', { slots }))
        found.set(slot, JSON.parse(`[${keys}]`) as string[])
    }
    return found
  }

  async campaign(monitor: string, seen: port.Leadership): Promise<number | undefined> {
    const given = { ...seen, leader: quoted(seen.monitor), monitor: quoted(monitor) }
    return (await this.#calls.call<number | null>('campaign', given)) ?? undefined
  }

  lead(term: number): Promise<boolean> {
    return this.#calls.call('lead', { term })
  }

  async resign(term: number): Promise<void> {
    await this.#calls.call('resign', { term })
  }

  async endRecovery(term: number, run: string): Promise<void> {
    await this.#calls.call('endRecovery', { term, run })
  }

  async openSession(session: string, worker: string): Promise<void> {
    await this.#calls.call('openSession', { session, worker: quoted(worker) })
  }

  beatSession(session: string): Promise<port.SessionAnswer> {
    return this.#calls.call('beatSession', { session })
  }

  async sessions(): Promise<port.Session[]> {
    const rows = await this.#calls.call<port.Session[]>('sessions')
    return rows.map(({ session, worker, beat }) => ({ session, worker: unquoted(worker), beat }))
  }

  fence(term: number, { session, beat }: port.Session): Promise<boolean> {
    return this.#calls.call('fence', { term, session, beat })
  }

  async closeSession(session: string): Promise<void> {
    await this.#calls.call('closeSession', { session })
  }

  claim(session: string, version: number, slots: readonly number[]): Promise<port.ClaimAnswer> {
    return this.#calls.call('claim', { session, version, slots })
  }

  release(session: string, version: number, slots: readonly number[]): Promise<boolean> {
    return this.#calls.call('release', { session, version, slots })
  }

  reassert(...[{ session, worker }, rights]: port.Given<'reassert'>): Promise<number[] | 'closed'> {
    return this.#calls.call('reassert', { session, worker: quoted(worker), rights })
  }

  async rights(): Promise<Map<number, string>> {
    return new Map(await this.#calls.call<[number, string][]>('rights'))
  }

  async checkpoint(key: string): Promise<string | undefined> {
    const json = await this.#calls.call<string | null>('checkpoint', { key: quoted(key) })
    return json === null ? undefined : unquoted(json)
  }

  saveCheckpoint(session: string, right: port.Right, { key, text }: port.Checkpoint) {
    const given = { session, ...right, key: quoted(key), text: quoted(text) }
    return this.#calls.call<port.CheckpointAnswer>('saveCheckpoint', given)
  }

  async publish(notice: port.Notice): Promise<void> {
    await this.#calls.call('publish', { notice: JSON.stringify(notice) })
  }

  subscribe(listener: (notice: port.Notice) => void): () => void {
    return this.#listeners.subscribe(listener)
  }

  async #fetchNotices(): Promise<void> {
    const after = this.#lastNotice
    const [last, texts] = await this.#calls.call<[number, string[]]>('notices', { after })
    this.#lastNotice = last
    for (const text of texts) this.#listeners.receive(text)
  }

  async #changeKeys(verb: 'addKeys' | 'removeKeys', keys: Keys): Promise<number> {
    const all = [...keys].flatMap(([slot, names]) =>
      names.map((key) => ({ slot, key: quoted(key) })),
    )
    let changed = 0
    for (let at = 0; at < all.length; at += KEYS_BATCH)
      changed += await this.#calls.call<number>(verb, { keys: all.slice(at, at + KEYS_BATCH) })
    return changed
  }
}

/** True if the database has come back with fewer changes than were seen before. It can't know that by itself. */
function hasLost(now: HeadRow, before: HeadRow): boolean {
  const isNewRun = now.life === before.life && now.run !== before.run
  return isNewRun && now.changes_at_start < before.version + before.key_changes
}

function rowsOf(members: readonly Member[]): Record<string, string> {
  return Object.fromEntries(members.map((member) => [quoted(member.id), JSON.stringify(member)]))
}
