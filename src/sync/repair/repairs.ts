import type { Hash } from '../../core/entry.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import type { DigestScope } from '../../store/digest.ts'
import type { SequencedEntry, Store } from '../../store/store.ts'
import { answerCompare, answerCopy, answerItems, type AnswerRules } from './answers.ts'
import type { EntryCarrier } from '../protocol/carrier.ts'
import type {
  Compare,
  Compared,
  Copy,
  Entries,
  Hello,
  Items,
  Message,
  Push,
  Pushed,
} from '../protocol/messages.ts'
import { type RepairEntries, Repair, type RepairLink } from './repair.ts'
import { repairOrder, type RepairTarget } from './order.ts'
import { Requests } from './requests.ts'
import type { Following } from './following.ts'
import type { Sharing } from '../protocol/sharing.ts'

/** Progress of a shared key's repair, in entries. */
export interface RepairProgress {
  readonly key: string
  readonly done: number
  readonly total: number
}

export interface RepairsSession {
  readonly store: Store
  readonly env: Env
  readonly sharing: Sharing
  readonly following: Following
  readonly intervalMs: number
  readonly peer: Hello
  /** Keys that are repaired before all others. */
  readonly first: readonly string[]
  send(message: Message): void
  readonly carrier: EntryCarrier
  failed(error: unknown): void
  merge(received: RepairEntries, key: string): Promise<void>
  /** True for a tombstone that the peer has acknowledged. */
  isSettled(placed: SequencedEntry, key: string): boolean
  /** Indexes of the entries that the peer once had; undefined if unneeded or unknown. */
  had(found: readonly SequencedEntry[], key: string): Promise<readonly number[] | undefined>
  /** Called when both sides agree on the key. */
  repaired(key: string): Promise<void>
  /** Called with the progress of a repair driven by this side. */
  progress(progress: RepairProgress): void
}

/** Runs the repairs of one link: drives them on the dialing side, and responds on the other. */
export class Repairs {
  readonly #session: RepairsSession
  readonly #requests: Requests
  readonly #targets: readonly RepairTarget[]
  /** Keys that need a repair, since the streams won't carry all their differences. */
  readonly #open = new Set<string>()
  /** Keys whose repair is under way. */
  readonly #active = new Set<string>()
  /** The next page of a full copy, read before the peer requests it. */
  #prefetched:
    { readonly key: string; readonly after: string; readonly page: Promise<Entries> } | undefined
  #progress: RepairProgress | undefined
  #cancel: CancelTimer = () => undefined
  #closed = false

  constructor(session: RepairsSession) {
    const { sharing, first, peer } = session
    this.#session = session
    this.#targets = repairOrder(sharing.keys, first, peer.first !== undefined)
    this.#requests = new Requests((message) => session.send(message))
  }

  /** Keys whose first repair on this link has not finished. */
  get open(): ReadonlySet<string> {
    return this.#open
  }

  /** True if no repair is running, so no repair entries are in flight. */
  get idle(): boolean {
    return this.#active.size === 0
  }

  get progress(): RepairProgress | undefined {
    return this.#progress
  }

  /** Marks a key as needing a repair. */
  need(key: string): void {
    this.#open.add(key)
  }

  /** Repairs the keys that need it now, and then all keys periodically. */
  drive(): void {
    this.#drive([...this.#open])
  }

  close(reason: string): void {
    this.#closed = true
    this.#cancel()
    this.#requests.close(skerryError('LINK_CLOSED', reason))
  }

  /** Handles the peer's response to a request. */
  answered(answer: Compared | Entries | Pushed): void {
    this.#requests.answered(answer)
  }

  /** Responds to a repair request of the peer. @throws SKERRY_LINK_PROTOCOL */
  answer(question: Compare | Items | Copy | Push): Promise<Message> {
    const target = this.#targets.find(({ index }) => index === question.key)
    if (target === undefined) throw skerryError('LINK_PROTOCOL', 'there is no such shared key')
    if (question.kind === 'push') return this.#answerPush(question, target.key)
    if (question.kind !== 'compare') return this.#answerEntries(question, target)
    this.#active.add(target.key)
    return answerCompare(this.#session.store, target.paths, question)
  }

  #answerEntries(message: Items | Copy, target: RepairTarget): Promise<Message> {
    const { key, paths } = target
    const hash: Hash = this.#session.env.hash
    const isSettled = (placed: SequencedEntry): boolean => this.#session.isSettled(placed, key)
    const { store, carrier, sharing } = this.#session
    const had: AnswerRules['had'] = (found) => this.#session.had(found, key)
    const rules = { hash, isSettled, carrier, sharing, had }
    if (message.kind === 'items') return answerItems(store, target, message, rules)
    return this.#copyPage(paths, message, (after) =>
      answerCopy(store, target, { ...message, after }, rules),
    )
  }

  /** Returns a page of a full copy, and prefetches the next one. */
  async #copyPage(
    key: string,
    { id, after }: Copy,
    read: (after: string) => Promise<Entries>,
  ): Promise<Entries> {
    const prefetched = this.#prefetched
    this.#prefetched = undefined
    const isNext = prefetched?.key === key && prefetched.after === after
    const page = await (isNext ? prefetched.page : read(after))
    if (page.upTo !== '' && !this.#closed) {
      const next = read(page.upTo)
      // The error surfaces when the page is requested.
      next.catch(() => undefined)
      this.#prefetched = { key, after: page.upTo, page: next }
    }
    return { ...page, id }
  }

  async #answerPush(message: Push, key: string): Promise<Message> {
    await this.#session.merge(message, key)
    return { kind: 'pushed', id: message.id }
  }

  /** Marks a key as repaired on both sides. */
  async done(key: string): Promise<void> {
    this.#active.delete(key)
    await this.#session.repaired(key)
    this.#open.delete(key)
  }

  #drive(keys: readonly string[]): void {
    this.#driveAll(keys)
      .then(() => {
        if (this.#closed) return
        const { env, intervalMs } = this.#session
        const delayMs = intervalMs * (0.5 + env.random())
        this.#cancel = env.setTimer(delayMs, () => this.#drive(this.#session.sharing.keys))
      })
      .catch((error: unknown) => this.#session.failed(error))
  }

  async #driveAll(keys: readonly string[]): Promise<void> {
    const { store, env } = this.#session
    for (const { key, paths, index } of this.#targets) {
      const isPart = paths !== key
      if (!keys.includes(key) || (isPart && !this.#open.has(key))) continue
      // Later repairs ignore tombstones: the streams carry them, and nodes collect them at different times.
      const scope: DigestScope = this.#open.has(key) ? 'all' : 'live'
      const shared = { key: paths, index, scope }
      this.#active.add(key)
      await new Repair(store, this.#repairLink(key), env.hash, shared).run()
      this.#progress = undefined
      if (isPart) continue
      this.#session.send({ kind: 'repaired', key: shared.index })
      await this.done(key)
    }
  }

  #repairLink(key: string): RepairLink {
    const { carrier, following, sharing } = this.#session
    return {
      compare: (question) =>
        this.#requests.ask('compared', (id) => ({ ...question, kind: 'compare', id })),
      items: (question) =>
        this.#requests.ask('entries', (id) => ({ ...question, kind: 'items', id })),
      ...(this.#session.peer.features?.includes('copy') && {
        copy: (question) =>
          this.#requests.ask('entries', (id) => ({ ...question, kind: 'copy', id })),
      }),
      push: async (question) => {
        const release = await carrier.upload(question.entries)
        const pushed = this.#requests.ask('pushed', (id) => ({ ...question, kind: 'push', id }))
        release?.()
        return pushed
      },
      carrier,
      yieldsToFirstKeys: this.#session.first.length > 0,
      merge: (received) => this.#session.merge(received, key),
      ...(sharing.follows(key) && { following }),
      isSettled: (hashed) => this.#session.isSettled(hashed, key),
      had: (found) => this.#session.had(found, key),
      progress: (done, total) => {
        this.#progress = { key, done, total }
        this.#session.progress(this.#progress)
      },
    }
  }
}
