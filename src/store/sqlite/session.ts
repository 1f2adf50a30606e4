import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf, skerryError } from '../../core/errors.ts'
import type { Loss } from '../engine.ts'
import { nextSlice } from '../../runtime/event-loop.ts'
import { isVersionStep, type StoreStep } from '../store-engine.ts'
import { assertPresent, isCutShort, missingWrites } from './check.ts'
import { Commands } from './commands.ts'
import { connect, createDatabase } from './driver.ts'
import { isDamage } from './failure.ts'
import { makePrivateFile, MARK, markText, readMark } from './files.ts'
import { HashIndex } from './hashes.ts'
import { finishSalvage, salvage } from './salvage.ts'
import { APPLICATION, DATABASE, DATABASE_FORMAT, LOG_BYTES, LOSE } from './schema.ts'
import { Snapshots } from './snapshots.ts'
import type { Command } from './calls.ts'
import { WriterThread } from './writer.ts'
import { syncUpwards } from '../../runtime/fsync.ts'

/** Operations per message to the writer thread, which executes one message while the next is encoded. */
const MESSAGE_STEPS = 128

/** Target size of a message to the writer thread. Encoding also yields to the event loop after this many bytes. */
const MESSAGE_BYTES = 1024 * 1024

/** The number of storage operations to encode for the writer thread before yielding to the event loop. */
const TURN_STEPS = 2048

/** The soft limit of the write-ahead log. Above it, open cursors spill to files. */
const EVICTING_BYTES = 1.25 * LOG_BYTES
/** Above this size of the write-ahead log, all writes wait until open cursors have released their snapshots. */
const WAITING_BYTES = 8 * LOG_BYTES

/** Pages freed per round of incremental vacuum. Each round needs space in the write-ahead log. */
const SHRINK_PAGES = 500
const SHRINK_ROUNDS = 16

/** SQL that counts a write and records its id. It fails on purpose if another process has changed the counter. */
const COUNT = 'UPDATE progress SET writes = iif(writes = ?, writes + 1, NULL), probes = ?'
/** SQL that changes a page, and keeps the id of the last write readable. */
const PROBE = 'UPDATE progress SET probes = ~probes'
export const PROGRESS = 'SELECT writes, max(probes, ~probes) FROM progress'

/** Names a commit by the two values of {@link PROGRESS}. */
export function formatPosition(writes: number, id: number): string {
  return `${writes}-${id}`
}

export const SUPERSEDED = 'another process writes to the data directory: stop both, and start one'

/** Runs a task between two writes, once `start` has resolved. */
export type Later = (start: Promise<void>, task: () => Promise<unknown>) => void

/** An open SQLite database with its writer thread and read connections. Recovery may replace it by a new session. */
export class Session {
  readonly snapshots: Snapshots
  readonly writer: WriterThread
  /** Acknowledged writes that were missing when the database was opened. */
  readonly loss: Omit<Loss, 'settle'> | undefined
  /** The number of writes committed since the database was created. */
  writes: number
  logBytes = 0
  isClosed = false
  readonly #commands: Commands
  #format: number
  #isSuperseded = false
  #isEvicting = false
  #wasCopyBlocked = false
  #hashes = new HashIndex()

  /**
   * Opens the database in a directory. Creates it if it is new, and salvages it if it is damaged.
   * @param isDamaged true to salvage the database in any case
   * @throws SKERRY_DATA_DIR_DAMAGED, SKERRY_DATA_DIR_NEWER, or the error of the disk
   */
  static async open(dir: string, isDamaged = false): Promise<Session> {
    await finishSalvage(dir)
    await assertPresent(dir)
    // SQLite gives its other files the mode and owner of the database.
    for (const name of [MARK, DATABASE]) makePrivateFile(join(dir, name))
    if (isDamaged || isCutShort(dir)) await salvage(dir)
    let session: Session | undefined
    try {
      session = new Session(dir, await prepare(dir))
      await session.writer.call('get', 'SELECT 1')
      return session
    } catch (error) {
      await session?.close()
      if (isDamaged || !isDamage(error)) throw error
      return Session.open(dir, true)
    }
  }

  constructor(dir: string, found: Awaited<ReturnType<typeof prepare>>) {
    this.loss = found.loss
    this.writes = found.writes
    this.#commands = found.commands
    this.#format = found.format
    this.snapshots = new Snapshots(join(dir, DATABASE))
    this.writer = new WriterThread(dir)
  }

  /** The format of the database. The first write raises an older one. */
  get format(): number {
    return this.#format
  }

  /** The in-memory index from path hashes to rows. It is rebuilt when deleted rows exceed half its size. */
  get hashes(): HashIndex {
    if (2 * this.#commands.removed > this.#hashes.size) {
      this.#hashes = new HashIndex()
      this.#commands.removed = 0
    }
    return this.#hashes
  }

  /** Commits the steps. `id` distinguishes this write from those of other processes, should its outcome be unknown. */
  async write(steps: readonly StoreStep[], id = 0): Promise<void> {
    const commands: Command[] = [
      [COUNT, [this.writes, id]],
      ...this.#commands.sweep(this.snapshots.current, steps.length),
    ]
    // Keep earlier releases out from the first write on. They would mistake the end of a ledger for the whole.
    if (this.#format < DATABASE_FORMAT)
      commands.push([`PRAGMA user_version = ${DATABASE_FORMAT}`, []])
    for (let from = 0, to = 0, turnCost = 0; to < steps.length; from = to) {
      let bytes = 0
      const end = Math.min(from + MESSAGE_STEPS, steps.length)
      while (to < end && bytes < MESSAGE_BYTES) bytes += sizeOfStep(steps[to++]!)
      turnCost += bytes / MESSAGE_BYTES + (to - from) / TURN_STEPS
      if (turnCost >= 1) turnCost = await nextSlice(true).then(() => 0)
      commands.push(...this.#commands.of(steps.slice(from, to), this.snapshots.current))
      const buffers = this.#commands.buffers.splice(0)
      if (to < steps.length || buffers.length > 0) this.writer.add(commands.splice(0), buffers)
    }
    try {
      this.logBytes = await this.writer.call('commit', commands, markText(this.writes + 1))
    } catch (error) {
      this.#isSuperseded = messageOf(error).endsWith('progress.writes')
      throw this.#isSuperseded ? new Error(SUPERSEDED) : error
    }
    this.writes++
    this.#format = DATABASE_FORMAT
  }

  /**
   * Makes a test commit after a failed write, and rereads the write counter to learn if that write was stored anyway.
   * The commit also overwrites any partial data in the write-ahead log, so a restart can't replay it.
   * @returns the id of the last stored write
   */
  async probe(): Promise<number> {
    if (this.#isSuperseded) throw new Error(SUPERSEDED)
    await this.writer.call('rollback')
    this.logBytes = await this.writer.call('commit', [[PROBE, []]])
    this.snapshots.prepare()
    const [writes, id] = (await this.writer.call('get', PROGRESS))!
    this.writes = Number(writes)
    return Number(id)
  }

  /** True if the log is above its limit, and a reader that is none of the store's cursors keeps it from restarting. */
  get isLogPinned(): boolean {
    return this.#wasCopyBlocked && this.logBytes > WAITING_BYTES && !this.isClosed
  }

  get needsCheckpoint(): boolean {
    return this.logBytes > LOG_BYTES && !this.isClosed
  }

  /** Checkpoints the write-ahead log. The next write then overwrites the log, unless a reader still needs it. */
  async checkpoint(later: Later): Promise<void> {
    const copy = async (): Promise<boolean> => {
      this.#isEvicting = false
      const isComplete = await this.writer.call('checkpoint', 'PASSIVE')
      this.snapshots.advance()
      return isComplete
    }
    const evict = () => this.snapshots.evict()
    if (this.logBytes > WAITING_BYTES) {
      const wasPinned = this.isLogPinned
      // Evict twice, since cursors that were opened during the checkpoint still need the log.
      this.#wasCopyBlocked = !(await evict().then(copy))
      await evict()
      // Give the space back now, since the next write may be far off.
      if (wasPinned && !this.isLogPinned) await this.writer.call('checkpoint', 'TRUNCATE')
    } else if (this.logBytes <= EVICTING_BYTES) await copy()
    else {
      if (!this.#isEvicting) later(evict(), copy)
      this.#isEvicting = true
    }
  }

  /**
   * Reclaims disk space: truncates the write-ahead log, and vacuums some free pages.
   * @param isShortOfRoom true to vacuum nothing while a reader keeps the log, which that would make longer
   */
  async shrink(isShortOfRoom = false): Promise<void> {
    for (let round = 0; ; round++) {
      if (await this.writer.call('checkpoint', 'TRUNCATE')) this.logBytes = 0
      // Later reads must not join the snapshot that keeps the log.
      else if (isShortOfRoom) return this.snapshots.advance()
      const [free] = (await this.writer.call('get', 'PRAGMA freelist_count'))!
      if (free === 0n || round === SHRINK_ROUNDS) return
      await this.writer.call('exec', `PRAGMA incremental_vacuum(${SHRINK_PAGES})`)
    }
  }

  async close(): Promise<void> {
    if (this.isClosed) return
    this.isClosed = true
    this.snapshots.close()
    await this.writer.close()
  }
}

function sizeOfStep(step: StoreStep): number {
  return (isVersionStep(step) ? step.held?.entry.data : step.value)?.length ?? 0
}

/** Creates the tables of a new database, or checks an existing database for lost acknowledged writes. */
async function prepare(dir: string) {
  using connection = connect(join(dir, DATABASE))
  if (connection.number('SELECT count(*) FROM sqlite_schema') === 0) {
    createDatabase(join(dir, DATABASE))
    await syncUpwards(dir)
  }
  if (connection.number('PRAGMA application_id') !== APPLICATION) {
    throw new Error(`'${DATABASE}' is of another program`)
  }
  const format = connection.number('PRAGMA user_version')
  if (format > DATABASE_FORMAT) throw skerryError('DATA_DIR_NEWER', format, DATABASE_FORMAT)
  // A copy by `VACUUM INTO` has another journal mode, and so may a file that a database tool has opened.
  const [mode] = connection.get('PRAGMA journal_mode = WAL')!
  if (mode !== 'wal') throw new Error(`its journal mode stays '${String(mode)}', and must be WAL`)
  const writes = connection.number('SELECT writes FROM progress')
  const missing = missingWrites((await readMark(join(dir, MARK))) - writes)
  if (missing !== undefined) connection.run(LOSE, missing, 0)
  await writeFile(join(dir, MARK), markText(writes), { flag: 'r+' })
  const [why, age] = connection.get("SELECT group_concat(why, '; '), max(any_age) FROM losses")!
  const loss = why === null ? undefined : { why: String(why), isOfAnyAge: age === 1n }
  return { loss, writes, format, commands: new Commands(connection) }
}
