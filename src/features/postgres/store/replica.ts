import { randomUUID } from 'node:crypto'
import { readCount, unpack } from '../../../core/codec.ts'
import { skerryError } from '../../../core/errors.ts'
import { readTrail, type Trail } from '../../../store/decisions.ts'
import type { EngineOp } from '../../../store/engine.ts'
import { unpackIdentity } from '../../../store/epochs/identity.ts'
import { FORMAT, FORMAT_KEY, IDENTITY_KEY, metadataKey } from '../../../store/layout.ts'
import type { Follower } from '../../../store/store-engine.ts'
import type { Queryable } from '../database.ts'
import type { Copy } from './copy.ts'
import type { Head, LoggedCommit, Mark, Tables } from './tables.ts'

const WENT_BACK = 'the database went back in time'

/** Thrown if the log can't bring the copy up to date. */
export class Astray extends Error {
  override readonly message = 'the copy of this server is being rebuilt'
}

/** Keeps a server's copy in sync with the database. Its methods run one at a time. */
export class Replica {
  follower: Follower | undefined
  /** Set if the database has lost commits that the copy had. The code that handles the loss clears it. */
  loss: string | undefined
  /** The last decisions of the copy before that loss. */
  decidedBeforeLoss: Trail = []
  /** Resolves once the store's listeners have dealt with the last commit of the copy. */
  told: Promise<unknown> = Promise.resolve()
  readonly #tables: Tables
  readonly #copy: Copy
  #life = ''
  /** True if the log does not lead from the copy to the database, until the copy is rebuilt. */
  #isAstray = false

  constructor(tables: Tables, copy: Copy) {
    this.#tables = tables
    this.#copy = copy
  }

  /** Lists the folders that still contain data which the database has lost. */
  get unrescued(): string | undefined {
    const { setAside } = this.#copy
    if (setAside.length === 0) return undefined
    return `${WENT_BACK}; what this server had is in ${setAside.join(' and ')}`
  }

  get needsRebuild(): boolean {
    return this.#isAstray || this.#copy.damage !== undefined || !this.#copy.label?.isWhole
  }

  /**
   * Finds or creates the store. If the directory has a store of its own, that becomes the new one.
   * @param replaces true lets that store also replace an existing one of the same node
   * @param beforeCreate runs if neither has a store, before the database is changed
   * @throws SKERRY_POSTGRES_OTHER_STORE if directory and database don't belong together
   */
  async open(replaces: boolean, beforeCreate?: () => Promise<void>): Promise<void> {
    const copy = this.#copy
    const { label, fingerprint, damage } = copy
    if (!label && fingerprint === '' && !(await this.#hasStore())) await beforeCreate?.()
    // A copy proves that the tables once existed. Creating new tables would block their restore.
    const hasTables = await this.#tables.install(label === undefined)
    if (!hasTables || (await this.#tables.find()) === undefined) {
      if (label) throw this.#mismatch('is a copy of a store that the database does not have')
      if (damage) throw skerryError('DATA_DIR_DAMAGED', copy.directory, damage)
      await this.#tables.create(fingerprint || randomUUID(), copy.contents())
    }
    const { life } = await this.#tables.head()
    this.#life = life
    if (label && label.life !== life) throw this.#mismatch('is a copy of another store')
    if (label || fingerprint === '') return
    if (fingerprint !== life) await this.#replace(replaces)
    await copy.write([], { life, position: 0, id: fingerprint, isWhole: true })
  }

  /** Applies the commits up to `head`, which must have been read after the last change of the copy. */
  async advance(head: Mark, via: Queryable): Promise<void> {
    const copy = this.#copy
    while (copy.label!.id !== head.id)
      await this.applyLogged(await this.#tables.commitsAt(copy.label!.position, head.position, via))
  }

  /** Applies the page of the log that begins at the copy's position. Needs no connection. */
  async applyLogged(commits: readonly LoggedCommit[]): Promise<void> {
    const astray = (): Error => {
      this.#isAstray = true
      return new Astray()
    }
    if (commits.length === 0) throw astray()
    for (const { parent, ops, end } of commits) {
      if (parent !== this.#copy.label!.id || ops === undefined) throw astray()
      await this.apply(ops, end)
    }
  }

  /** Writes a commit that the store of this server has not made to the copy, and shows it to that store. */
  async apply(ops: readonly EngineOp[], end: Partial<Mark>): Promise<void> {
    const saved = ops.find(({ key }) => key === FORMAT_KEY)?.value
    const format = saved ? readCount(unpack(saved), 'format') : FORMAT
    if (format > FORMAT) throw skerryError('DATA_DIR_NEWER', format, FORMAT)
    const steps = this.#copy.stepsOf(ops)
    const write = (shown?: () => void) => this.#copy.write(steps, end, shown)
    const applied = this.follower && !this.#isAstray ? this.follower.follow(steps, write) : write()
    this.told = Promise.allSettled([applied])
    await applied
  }

  /** Copies the store anew. No long transaction is needed, since the log corrects each page that was read before. */
  async rebuild({ life, position, id }: Head, signal: AbortSignal): Promise<void> {
    if (life !== this.#life) throw this.#mismatch('is a copy of another store')
    const copy = this.#copy
    const { database } = this.#tables
    this.#isAstray = true
    if (copy.label?.isWhole && (await this.#tables.includes(copy.label, database)) === false) {
      this.loss = WENT_BACK
      if (copy.damage === undefined)
        this.decidedBeforeLoss = readTrail((name) => copy.engine.get(metadataKey(name)))
      await copy.clear(true)
    } else if (copy.label || copy.damage) await copy.clear()
    await copy.write([], { life, position, id, isWhole: false })
    for await (const ops of this.#tables.records()) {
      signal.throwIfAborted()
      await this.apply(ops, {})
      await this.advance(await this.#tables.head(), database)
    }
    await this.advance(await this.#tables.head(), database)
    await copy.write([], { isWhole: true })
    await this.follower?.reload()
    this.#isAstray = false
  }

  async #hasStore(): Promise<boolean> {
    return (await this.#tables.install(false)) && (await this.#tables.find()) !== undefined
  }

  async #replace(isWanted: boolean): Promise<void> {
    const copy = this.#copy
    const identities = [copy.engine.get(IDENTITY_KEY), await this.#tables.record(IDENTITY_KEY)]
    const [here, there] = identities.map((identity) => identity && unpackIdentity(identity).nodeId)
    if (here !== there) throw this.#mismatch('has a store of its own, and so has the database')
    if (!isWanted)
      throw this.#mismatch(
        'has other data of this node, which only --postgres-replace puts into the database',
      )
    if (copy.damage) throw skerryError('DATA_DIR_DAMAGED', copy.directory, copy.damage)
    await this.#tables.replace(copy.fingerprint, copy.contents())
  }

  #mismatch(why: string): Error {
    return skerryError('POSTGRES_OTHER_STORE', this.#copy.directory, why)
  }
}
