import { mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { skerryError } from '../../../core/errors.ts'
import { EVERYTHING } from '../../../core/path.ts'
import type { EngineOp } from '../../../store/engine.ts'
import { IDENTITY_KEY, pathOfVersionKey, prefixRange, unpackStored } from '../../../store/layout.ts'
import { openEngine } from '../../../store/sqlite.ts'
import { MARK } from '../../../store/sqlite/files.ts'
import { DATABASE } from '../../../store/sqlite/schema.ts'
import { isVersionStep, type StoreEngine, type StoreStep } from '../../../store/store-engine.ts'
import { fingerprintOf, type Label, labelIn, labelOp } from './label.ts'

/** The start of the name of each folder that has a copy which was ahead of the database. */
const AHEAD = 'ahead-'

/** A server's copy of a store: an ordinary data directory with a {@link Label}. */
export class Copy {
  readonly directory: string
  label: Label | undefined
  /** A hash of the store's identity, which changes at each start. Empty if the directory has no store. */
  fingerprint = ''
  /** A description of the copy's damage, if any. */
  damage: string | undefined
  /** The paths of the folders in which copies were set aside, as of the last opening. */
  setAside: readonly string[] = []
  readonly #isTemporary: boolean
  #engine!: StoreEngine

  static async open(directory: string | undefined): Promise<Copy> {
    const place = directory ?? (await mkdtemp(join(tmpdir(), 'skerry-copy-')))
    const copy = new Copy(place, directory === undefined)
    await copy.#open()
    return copy
  }

  constructor(directory: string, isTemporary: boolean) {
    this.directory = directory
    this.#isTemporary = isTemporary
  }

  get engine(): StoreEngine {
    return this.#engine
  }

  /** Decodes records into steps that replace the copy's current records. */
  stepsOf(ops: readonly EngineOp[]): StoreStep[] {
    return ops.map((op) => {
      const path = pathOfVersionKey(op.key)
      if (path === undefined) return op
      const old = this.#engine.held(path)
      return op.value ? { path, held: unpackStored(op.value), old } : { path, old }
    })
  }

  /** Writes the steps and changes the label, atomically. */
  async write(steps: readonly StoreStep[], change: Partial<Label>, shown?: () => void) {
    const label = { ...this.label!, ...change }
    const identity = steps.findLast((step) => !isVersionStep(step) && step.key === IDENTITY_KEY)
    const fingerprint = identity ? fingerprintOf((identity as EngineOp).value) : this.fingerprint
    await this.#engine.write([...steps, labelOp(label, fingerprint)], () => {
      Object.assign(this, { label, fingerprint })
      shown?.()
    })
  }

  /** Reads everything, to move it into the database. */
  async *contents(): AsyncGenerator<StoreStep[]> {
    for await (const chunk of this.#engine.walk({ by: 'path', pattern: EVERYTHING }))
      yield chunk.map((stored) => ({ path: stored.entry.path, held: stored, old: undefined }))
    for await (const chunk of this.#engine.scan(prefixRange('')))
      yield chunk.map(([key, value]) => ({ key, value }))
  }

  /** Empties the copy. With `setsAside`, moves its contents to a new data directory inside this one. */
  async clear(setsAside = false): Promise<void> {
    const { directory } = this
    const keepIn = setsAside && `${AHEAD}${Date.now()}`
    if (keepIn) await mkdir(join(directory, keepIn), { recursive: true, mode: 0o700 })
    this.label &&= { ...this.label, isWhole: false }
    await this.#engine.close()
    // Remove the main database file last. Its other files alone would count as damage at the next start.
    const files = (await readdir(directory)).filter((at) => at === MARK || at.startsWith(DATABASE))
    for (const file of [...files.filter((at) => at !== DATABASE), DATABASE]) {
      const path = join(directory, file)
      await (keepIn ? rename(path, join(directory, keepIn, file)) : rm(path, { force: true }))
    }
    await this.#open()
  }

  async close(): Promise<void> {
    await this.#engine.close()
    if (this.#isTemporary) await rm(this.directory, { recursive: true, force: true })
  }

  async #open(): Promise<void> {
    const engine = (this.#engine = await openEngine(this.directory, { isDisposable: true }))
    this.damage = undefined
    // Never wait for the disk: this server may hold the lock that all others need.
    engine.waitForDisk?.(false)
    engine.watchTrouble?.((trouble) => (this.damage ??= trouble?.why))
    engine.watchLoss?.(({ why }) => (this.damage = why))
    this.fingerprint = fingerprintOf(engine.get(IDENTITY_KEY))
    this.label = labelIn(engine)
    engine.watchDamage?.((key) => {
      this.damage = `the record '${key}' is damaged`
      // Fail the read: the database has the record, so it must not count as missing.
      throw skerryError('ENTRY_DAMAGED', pathOfVersionKey(key) ?? key)
    })
    const folders = (await readdir(this.directory)).filter((name) => name.startsWith(AHEAD))
    this.setAside = folders.sort().map((name) => join(this.directory, name))
  }
}
