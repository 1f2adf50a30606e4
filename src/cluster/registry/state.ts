import { skerryError } from '../../core/errors.ts'
import type { Member } from '../member.ts'
import type { StateVerb } from './proxy.ts'
import { LOG_LENGTH } from './registry.ts'
import type {
  Change,
  Checkpoint,
  CheckpointAnswer,
  ClaimAnswer,
  CommitAnswer,
  Given,
  Head,
  Leadership,
  Proposal,
  Result,
  Right,
  Session,
  SessionAnswer,
  Snapshot,
} from './registry.ts'
import { NOBODY } from '../ring/table.ts'

/** The registry's persistent data. */
export interface RegistryData {
  version: number
  tableVersion: number
  members: Map<string, Member>
  owners: string[]
  keys: Map<number, Set<string>>
  checkpoints: Map<string, string>
  life: string
  leadership: Leadership
  epoch: number
}

export type StateVerbs = { readonly [V in StateVerb]: (...given: Given<V>) => Result<V> }

/**
 * The registry's state machine, in memory. Each method is one atomic {@link Registry} operation. The embedded
 * registry and the simulator use this class; the Redis scripts mirror it.
 */
export class RegistryState implements StateVerbs {
  run: string
  data: RegistryData
  readonly #nowMs: () => number
  #recovering: boolean
  /**
   * True if members may join and leave during the recovery after a restart. That is allowed if the registry started
   * empty, or lost only its leases.
   */
  #writable = false
  readonly #isWhole: boolean
  /** The data's version when the registry started. */
  readonly #firstVersion: number
  #keyChanges = 0
  #log: Change[] = []
  readonly #sessions = new Map<string, { worker: string; beat: number }>()
  readonly #rights = new Map<number, { session: string; epoch: number }>()

  /**
   * Creates the in-memory state of a cluster registry.
   * @param nowMs reads the wall clock. Fencing tokens are at least the current time, so they rise even after data loss.
   * @param recovering true if workers may still hold leases from before a restart; `whole` if, in addition, all other
   * data survived
   */
  constructor(
    run: string,
    nowMs: () => number,
    recovering: boolean | 'whole',
    data = emptyData(run),
  ) {
    this.run = run
    this.data = data
    this.#nowMs = nowMs
    this.#recovering = recovering !== false
    this.#isWhole = recovering === 'whole'
    this.#firstVersion = data.version
    this.#writable = this.#isWhole || (recovering === true && data.version === 0)
  }

  agreeOnSlots(slots: number): void {
    const { owners } = this.data
    if (owners.length === 0) this.data.owners = new Array<string>(slots).fill(NOBODY)
    else if (owners.length !== slots) {
      throw skerryError('CLUSTER_MISMATCH', 'the number of slots', owners.length, slots)
    }
  }

  head(): Head {
    const { version, leadership, life } = this.data
    const keysTimestamp = `${this.run} ${this.#keyChanges}`
    const about = { run: this.run, version, life, keysStamp: keysTimestamp }
    const head = { ...about, recovering: this.#recovering, leadership }
    return this.#recovering && this.#isWhole ? { ...head, isWhole: true } : head
  }

  read(): Snapshot {
    const { version, members, owners } = this.data
    return {
      run: this.run,
      version,
      members: [...members.values()],
      owners: [...owners],
      faults: [],
    }
  }

  changesAfter(run: string, version: number): Change[] | undefined {
    const behind = this.data.version - version
    if (run !== this.run || behind < 0 || behind > this.#log.length) return undefined
    return behind === 0 ? [] : this.#log.slice(-behind)
  }

  /** Returns the result that committing this membership change would have, without applying the change. */
  checkCommit({ base, term }: Pick<Proposal, 'base' | 'term'>): CommitAnswer {
    if (this.#recovering && !this.#writable) return 'recovering'
    if (term !== undefined && term !== this.data.leadership.term) return 'deposed'
    return base === this.data.version ? 'done' : 'stale'
  }

  commit(proposal: Proposal): CommitAnswer {
    const verdict = this.checkCommit(proposal)
    if (verdict !== 'done') return verdict
    const { members, left, moves, owners } = proposal
    const version = ++this.data.version
    for (const id of left) this.data.members.delete(id)
    for (const member of members) this.data.members.set(member.id, member)
    if (moves.length > 0) {
      this.data.owners = [...owners]
      this.data.tableVersion = version
    }
    this.#log.push({ version, members, left, moves })
    if (this.#log.length > LOG_LENGTH) this.#log.shift()
    return verdict
  }

  restore({ run, version, members, owners }: Snapshot): void {
    if (!this.#recovering || run !== this.run || version <= this.data.version) return
    if (this.#writable && this.data.version > this.#firstVersion) return
    this.#writable = false
    this.#log = []
    this.data.version = version
    this.data.tableVersion = version
    this.data.members = new Map(members.map((member) => [member.id, member]))
    this.data.owners = [...owners]
  }

  addKeys(keys: ReadonlyMap<number, readonly string[]>): number {
    let added = 0
    for (const [slot, names] of keys) {
      const stored = this.data.keys.get(slot) ?? new Set()
      const before = stored.size
      for (const name of names) stored.add(name)
      this.data.keys.set(slot, stored)
      added += stored.size - before
    }
    if (added > 0) this.#keyChanges++
    return added
  }

  removeKeys(keys: ReadonlyMap<number, readonly string[]>): number {
    let removed = 0
    for (const [slot, names] of keys) {
      const stored = this.data.keys.get(slot)
      for (const name of names) {
        this.data.checkpoints.delete(name)
        if (stored?.delete(name)) removed++
      }
      if (stored?.size === 0) this.data.keys.delete(slot)
    }
    if (removed > 0) this.#keyChanges++
    return removed
  }

  keysIn(slots: readonly number[]): Map<number, string[]> {
    const found = new Map<number, string[]>()
    for (const slot of slots) {
      const stored = this.data.keys.get(slot)
      if (stored) found.set(slot, [...stored])
    }
    return found
  }

  campaign(monitor: string, seen: Leadership): number | undefined {
    const { term, beat, monitor: leader } = this.data.leadership
    const isUnchanged = term === seen.term && beat === seen.beat && leader === seen.monitor
    if (!isUnchanged) return undefined
    this.data.leadership = { monitor, term: term + 1, beat: 0 }
    return term + 1
  }

  lead(term: number): boolean {
    const { leadership } = this.data
    if (leadership.term !== term || leadership.monitor === '') return false
    this.data.leadership = { ...leadership, beat: leadership.beat + 1 }
    return true
  }

  resign(term: number): void {
    const { leadership } = this.data
    if (leadership.term === term) this.data.leadership = { ...leadership, monitor: '' }
  }

  endRecovery(term: number, run: string): void {
    if (term !== this.data.leadership.term || run !== this.run) return
    this.#recovering = false
    this.#writable = false
  }

  openSession(session: string, worker: string): void {
    this.#sessions.set(session, { worker, beat: 0 })
  }

  beatSession(session: string): SessionAnswer {
    const held = this.#sessions.get(session)
    if (held) held.beat++
    return held ? 'held' : this.#recovering ? 'recovering' : 'unknown'
  }

  sessions(): Session[] {
    return Array.from(this.#sessions, ([session, held]) => ({ session, ...held }))
  }

  fence(term: number, { session, beat }: Session): boolean {
    if (term !== this.data.leadership.term) return false
    if (this.#sessions.get(session)?.beat !== beat) return false
    return this.#sessions.delete(session)
  }

  closeSession(session: string): void {
    this.#sessions.delete(session)
  }

  claim(session: string, version: number, slots: readonly number[]): ClaimAnswer {
    if (!this.#sessions.has(session)) return 'unknown'
    if (this.#recovering) return 'recovering'
    if (version < this.data.tableVersion) return 'stale'
    const granted: Right[] = []
    // Uses one epoch for all slots, since epochs ahead of the clock could repeat after data loss.
    const epoch = Math.max(this.data.epoch + 1, this.#nowMs())
    for (const slot of slots) {
      const holder = this.#rights.get(slot)?.session
      // A slot lease is valid only while its session is open.
      if (holder !== undefined && holder !== session && this.#sessions.has(holder)) continue
      this.data.epoch = epoch
      this.#rights.set(slot, { session, epoch })
      granted.push({ slot, epoch })
    }
    return { granted }
  }

  release(session: string, version: number, slots: readonly number[]): boolean {
    if (version < this.data.tableVersion) return false
    for (const slot of slots) {
      if (this.#rights.get(slot)?.session === session) this.#rights.delete(slot)
    }
    return true
  }

  rights(): Map<number, string> {
    const held = [...this.#rights].filter(([, { session }]) => this.#sessions.has(session))
    return new Map(held.map(([slot, { session }]) => [slot, session]))
  }

  checkpoint(key: string): string | undefined {
    return this.data.checkpoints.get(key)
  }

  /** Checks whether a worker's session may save job progress. The session must hold the slot, and the slot the key. */
  checkCheckpoint(session: string, { slot, epoch }: Right, key: string): CheckpointAnswer {
    if (!this.#sessions.has(session)) return 'unknown'
    const held = this.#rights.get(slot)
    const isHeld = held?.session === session && held.epoch === epoch
    return isHeld && this.data.keys.get(slot)?.has(key) ? 'done' : 'moved'
  }

  saveCheckpoint(session: string, right: Right, { key, text }: Checkpoint): CheckpointAnswer {
    const answer = this.checkCheckpoint(session, right, key)
    if (answer === 'done') this.data.checkpoints.set(key, text)
    return answer
  }

  reassert(
    { session, worker }: Omit<Session, 'beat'>,
    rights: readonly Right[],
  ): number[] | 'closed' {
    if (!this.#recovering) return 'closed'
    this.#sessions.getOrInsert(session, { worker, beat: 0 })
    const kept: number[] = []
    for (const { slot, epoch } of rights) {
      this.data.epoch = Math.max(this.data.epoch, epoch)
      const known = this.#rights.get(slot)
      if (known && known.session !== session && known.epoch > epoch) continue
      this.#rights.set(slot, { session, epoch })
      kept.push(slot)
    }
    return kept
  }
}

function emptyData(life: string): RegistryData {
  const leadership = { monitor: '', term: 0, beat: 0 }
  const versions = { version: 0, tableVersion: 0, epoch: 0 }
  const work = { owners: [], keys: new Map(), checkpoints: new Map() }
  return { ...versions, ...work, life, members: new Map(), leadership }
}
