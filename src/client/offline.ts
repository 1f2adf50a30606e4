import type { Hello } from './connection.ts'
import type { Value } from '../core/value.ts'
import type { Count } from '../core/query/options.ts'
import type { Draft } from './draft.ts'
import { ClientError, storageError } from './error.ts'
import type { CopyKeeper } from './keeper.ts'
import type { Outbox, OutboxUser } from './outbox.ts'
import type { Overlay } from './overlay.ts'
import type { Places, Resident } from './places.ts'
import type { Storage } from './storage.ts'
import type { Subject } from './subject.ts'
import { keyOf } from './token-key.ts'

interface Opened {
  readonly name: string
  readonly storage: Storage
  readonly outbox: Outbox
  readonly keeper: CopyKeeper
}

/** The parts of its client that offline mode uses. */
export interface OfflineUser extends Omit<OutboxUser, 'changed'> {
  /** The writes that reads show have changed. */
  changed(overlay: Overlay | undefined): void
  readonly directory: string
  /** True if it delivers for all others on this device. */
  readonly device: boolean
  /** The storage is another principal's now: what was shown so far is not theirs. */
  moved(): void
}

/** What a node takes for granted. */
const NONE_REFUSED = '{"count":0,"path":"","code":""}'

/** Chooses a storage, under `last`, for who had the one of this name; `busy` if writes wait in it. */
type Choice = (
  places: Places,
  resident: Resident,
  before: { name: string; busy: boolean },
) => Places

/**
 * Offline mode: what was read is kept, and what is written goes by an outbox, both on this device. Each principal has
 * a storage of their own there.
 */
export class Offline {
  readonly #user: OfflineUser
  readonly #device = import('./device.ts')
  readonly #storages = new Map<string, Storage>()
  #opening: Promise<Opened>
  /** Undefined while it is not known whose storage it is. */
  #opened: Opened | undefined
  #hello: Hello | undefined
  /** How many connections were lost. */
  #losses = 0
  /** What the node was told last of refused writes. */
  #reported = NONE_REFUSED
  #observed = 0n
  #closed = false
  /** The key of the token that was used last. */
  #key: string | undefined
  #identified!: () => void
  /** True while the holder has another storage of their own. */
  #visiting = false

  constructor(user: OfflineUser) {
    this.#user = user
    this.#opening = new Promise<void>((resolve) => (this.#identified = resolve)).then(() =>
      this.#open(),
    )
    this.#opening.catch((error: unknown) => this.#failed(error))
  }

  /**
   * Tells whose storage it is, as far as this device knows.
   * @param token empty without one; undefined if none is to be had, for which the holder of the last one is taken
   */
  identify(token: string | undefined): void {
    const before = this.#key
    const key = token === undefined ? (before ?? 'last') : keyOf(token)
    if (key === before) return
    this.#key = key
    if (before === undefined) this.#identified()
    else void this.#move()
  }

  observe(stamp: bigint): void {
    if (stamp > this.#observed) this.#observed = stamp
    this.#opened?.outbox.observe(stamp)
  }

  /**
   * Goes over to the storage of who the node says it is. Nothing is to be watched before, or it would be kept in the
   * wrong one.
   */
  async opened(greeting: Hello): Promise<void> {
    const losses = this.#losses
    const { settled, timed } = await this.#device
    const hello = await timed(greeting, () => this.#user.ask('"op":"ping","path":"time"'))
    if (losses !== this.#losses) return
    this.#hello = hello
    const { principal: holder } = hello
    // Nodes of release 0.1.0 don't say who it is.
    if (holder === undefined) await this.#move()
    else {
      await this.#move((places, resident, before) => {
        const next = settled(places, resident, { holder, ...before })
        this.#visiting = next['last'] !== next[`h${holder}`]
        return next
      })
    }
    if (this.#user.device) await this.#takeOver().catch((error: unknown) => this.#failed(error))
  }

  /** Delivers for all who were signed in on this device before. */
  async #takeOver(): Promise<void> {
    const { takeOver } = await this.#device
    const { name, storage, outbox } = await this.#opening
    const places = await this.#arrange((before) => before)
    let taken = 0
    for (const other of new Set(Object.values(places))) {
      if (other !== name) taken += await takeOver(await this.#storage(other), storage)
    }
    if (taken > 0) await outbox.adopted()
  }

  /** Once what was written under an unknown token is delivered, it goes on with the holder's own storage. */
  #changed(overlay: Overlay | undefined): void {
    this.#user.changed(overlay)
    if (this.#opened === undefined) return
    const { outbox, keeper } = this.#opened
    keeper.note()
    this.#report(outbox)
    if (outbox.writes.length > 0 || !this.#visiting || this.#hello === undefined) return
    this.#visiting = false
    void this.opened(this.#hello)
  }

  /** Tells the node how many refused writes are kept here, once that is certain. */
  #report({ writes, refused }: Outbox): void {
    if (this.#hello === undefined || (writes.length > 0 && refused.length === 0)) return
    const { write: { path = '' } = {}, error: { code = '' } = {} } = refused[0] ?? {}
    const report = JSON.stringify({ count: refused.length, path, code })
    if (report === this.#reported) return
    this.#reported = report
    // If it does not arrive, the next connection says it anew.
    this.#user.ask(`"op":"ping","data":${report}`).catch(() => undefined)
  }

  lost(): void {
    this.#reported = NONE_REFUSED
    this.#losses++
    this.#hello = undefined
    this.#opened?.keeper.flush()
    this.#opened?.outbox.lost()
  }

  /** What the device knows of a path or glob; undefined if nothing. */
  async known(pattern: string, watched?: Value): Promise<Value | undefined> {
    const { knownLocally } = await this.#device
    return this.#look(({ storage, outbox }) =>
      knownLocally(storage, pattern, outbox.shown, watched),
    )
  }

  async count(target: string, watched?: Value): Promise<Count | undefined> {
    const { countedLocally } = await this.#device
    return this.#look(({ storage, outbox }) =>
      countedLocally(storage, target, outbox.shown, watched),
    )
  }

  /** Keeps what the node answered, and shows it with the writes that wait on top. */
  async seen(pattern: string, value: Value): Promise<Value> {
    const { storage, outbox } = await this.#opening
    const kept = await storage.copy(pattern)
    // A watch keeps its own copy, with a version.
    if (kept?.version === undefined) {
      storage
        .keepCopies(new Map([[pattern, { value, version: undefined }]]))
        .catch((error: unknown) => this.#failed(error))
    }
    return (await this.#device).overlaid(pattern, value, outbox.shown)
  }

  /** The node showed something new of what is watched. */
  shown(subject: Subject): void {
    this.#opened?.keeper.note(subject)
  }

  /** Gives what is watched the copy that was kept, so that there is something to show. */
  async recall(subject: Subject): Promise<void> {
    try {
      const { copiesOf, overlayOf } = await this.#device
      const [{ copy: kept, whole }, { shown }] = await this.#look(
        async ({ storage, outbox }) =>
          [await copiesOf(storage, subject.pattern, outbox.shown.length > 0), outbox] as const,
      )
      if (kept !== undefined) subject.remember(kept.value, kept.version)
      subject.whole = whole
      subject.setOverlay(overlayOf(shown))
    } catch (error) {
      this.#failed(error)
    }
  }

  async write(drafts: readonly Draft[]): ReturnType<Outbox['write']> {
    const outbox = await this.#look(async (opened) => opened.outbox).catch((error: unknown) => {
      throw storageError(error)
    })
    return outbox.write(drafts)
  }

  /** Counts the writes that no node has. It asks the storage: the state lags at the start, and behind other pages. */
  async unsent(): Promise<number> {
    try {
      const { writes, refused } = await this.#look(({ storage }) => storage.outgoing())
      return writes.length + refused.length
    } catch (error) {
      throw storageError(error)
    }
  }

  /** Retries or dismisses the refused writes at a path or glob. */
  async decide(what: 'retry' | 'dismiss', pattern: string): Promise<void> {
    const { refusedAt } = await this.#device
    await (await this.#opening).outbox[what](refusedAt(pattern))
  }

  /** @param erase true to remove all that is kept for the principal */
  async close(erase = false): Promise<void> {
    this.#closed = true
    try {
      const { storage, outbox, keeper } = this.#opened ?? (await this.#opening)
      keeper.flush()
      outbox.close()
      if (erase) await storage.erase()
      for (const each of this.#storages.values()) each.close()
    } catch (error) {
      if (erase) throw storageError(error)
    }
  }

  /** Looks something up in the storage, once more if it was another principal's by the time that it was found. */
  async #look<T>(find: (opened: Opened) => Promise<T>): Promise<T> {
    const opening = this.#opening
    const found = await find(await opening)
    return opening === this.#opening ? found : this.#look(find)
  }

  async #open(): Promise<Opened> {
    const { placed } = await this.#device
    const places = await this.#arrange(placed)
    return this.#use(await this.#enter(places['last']!))
  }

  /** @param choose default: the storage of the token, or one that is nobody's */
  async #move(choose?: Choice): Promise<void> {
    const before = this.#opening
    this.#opened = undefined
    const now = (this.#opening = before.then((opened) => this.#leave(opened, choose)))
    try {
      const opened = await now
      // Unless it goes on to a third one.
      if (this.#opening === now) this.#use(opened)
      if ((await before) !== opened) this.#user.moved()
    } catch (error) {
      this.#failed(error)
    }
  }

  /** Resolves to the same if the choice is the storage that is open. */
  async #leave(opened: Opened, choice?: Choice): Promise<Opened> {
    const { name, storage, outbox, keeper } = opened
    const choose = choice ?? (await this.#device).placed
    const busy = (await storage.outgoing()).writes.length > 0
    const places = await this.#arrange((before, resident) =>
      choose(before, resident, { name, busy }),
    )
    const next = places['last']!
    if (next === name) return opened
    keeper.flush()
    outbox.close()
    // Nobody's: the next one whom this device does not know gets it.
    if (!Object.values(places).includes(name)) await storage.forget()
    return this.#enter(next)
  }

  /** The storage of this name; the first one is also where it is kept whose the others are. */
  async #storage(name: string): Promise<Storage> {
    const { storageOf } = await this.#device
    const storage = this.#storages.get(name) ?? storageOf(name, this.#user.directory)
    this.#storages.set(name, storage)
    return storage
  }

  async #arrange(change: (places: Places, resident: Resident) => Places): Promise<Places> {
    const resident = { base: this.#user.name, key: this.#key! }
    const storage = await this.#storage(resident.base)
    return storage.arrange((places) => change(places, resident))
  }

  async #enter(name: string): Promise<Opened> {
    const { CopyKeeper, Outbox, durationOf, overlayOf } = await this.#device
    const storage = await this.#storage(name)
    this.#user.status.change({ storage: durationOf(await storage.open()) })
    const outbox = await Outbox.open(storage, {
      ...this.#user,
      name,
      changed: (writes) => this.#changed(overlayOf(writes)),
    })
    return {
      name,
      storage,
      outbox,
      keeper: new CopyKeeper(storage, (error) => this.#failed(error)),
    }
  }

  #use(opened: Opened): Opened {
    this.#opened = opened
    const { outbox } = opened
    outbox.observe(this.#observed)
    if (this.#hello !== undefined && !this.#closed) void outbox.opened(this.#hello)
    return opened
  }

  #failed(error: unknown): void {
    if (this.#closed) return
    const failure = error instanceof ClientError ? error : storageError(error)
    this.#user.status.change({ lastError: failure })
  }
}
