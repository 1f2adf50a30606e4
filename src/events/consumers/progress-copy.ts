import { messageOf, skerryError, type SkerryError } from '../../core/errors.ts'
import { listed } from '../../core/fleet/format.ts'
import type { RecordChange, Records } from '../log/records.ts'
import type { PeerBook, PlacedPeer } from '../peers/peers.ts'
import {
  MAX_CALL_KEYS,
  type Position,
  type ProgressCall,
  type ProgressReply,
} from '../peers/progress-call.ts'
import { quorum } from '../placement/commit.ts'
import { Progress } from './progress.ts'
import { RecentKeys } from './recent-keys.ts'
import { parseName } from './runs.ts'

/** The entries of the node, which handlers read and write. */
export interface LinkedDatabase {
  /** Returns the members that it replicates with, also while their links are down. */
  peersAmong(members: readonly string[]): string[]
  /** Says why it may lack entries that these members have. Resolves to undefined once it has caught up. */
  whyBehind(members: Replies): Promise<string | undefined>
}

export interface CopyHost {
  readonly database?: LinkedDatabase | undefined
  readonly records: Records
  readonly peers: PeerBook
  callProgress(peer: PlacedPeer, call: ProgressCall): Promise<ProgressReply>
  /** Returns the changes that take newly handled keys out of the count of unread events. */
  countHandled(name: string, keys: readonly string[]): RecordChange[]
  runInBackground(work: () => Promise<unknown>): void
}

/** The shared consumer that runs on a copy. */
export interface CopyUser {
  readonly by: string | undefined
  readonly waitingFrom: string | undefined
  readonly hasResumed: boolean
  /** Aborts when the consumer begins to stop. */
  readonly signal: AbortSignal
  noteHandled(keys: readonly string[]): void
  /** Called after each exchange: with true if it reached no majority, though the other members could form one. */
  noteIsolation(isIsolated: boolean): void
}

/** The replies of the peers to one call. */
export interface Replies {
  readonly replies: readonly (ProgressReply & { readonly peer: PlacedPeer })[]
  /** The ids of the peers that are down or have failed. */
  readonly silent: readonly string[]
}

const PAGE_KEYS = 2_000
/** The most handled keys that a copy also keeps in memory. */
const RECENT_KEYS = 50_000
/** A peer with this many unanswered saves gets no further ones. It learns of their keys by its own merges. */
const MAX_OPEN_SAVES = 8

export async function askPeers(host: CopyHost, call: ProgressCall): Promise<Replies> {
  const { list } = host.peers
  const results = await Promise.allSettled(
    list.map(async (peer) => ({ ...(await host.callProgress(peer, call)), peer })),
  )
  return {
    replies: results.flatMap((one) => (one.status === 'fulfilled' ? one.value : [])),
    silent: list.filter((_, at) => results[at]!.status === 'rejected').map(({ id }) => id),
  }
}

/**
 * This member's copy of a shared consumer's progress, replicated by quorums. That an event was handled stays true, so
 * copies merge by union and need no fencing. A lost copy can repeat events, but never skips any.
 */
export class ProgressCopy {
  readonly name: string
  readonly progress: Progress
  user: CopyUser | undefined
  /** Why the last merge or save has failed, or why a merge takes long. A merge names only other members as causes. */
  blocked: string | undefined
  readonly #host: CopyHost
  readonly #openSaves = new Map<Promise<unknown>, string>()
  /** Where an interrupted fill resumes, by peer and the state of its copy. */
  readonly #cursors = new Map<string, string>()
  #filling: Promise<void> | undefined
  #isLoaded = false
  #isClosed = false

  constructor(host: CopyHost, name: string) {
    this.#host = host
    this.name = name
    this.progress = new Progress(host.records, name, new RecentKeys(RECENT_KEYS))
  }

  /** Ends all writes, so that a late reply can't bring back deleted progress. */
  close(): void {
    this.#isClosed = true
  }

  /** Resolves once no save is on its way to a peer. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#openSaves.keys())
  }

  async answer({ position, add = [], check = [], listFrom }: ProgressCall): Promise<ProgressReply> {
    const { progress, user } = this
    await this.#load()
    if (position) {
      await this.#markShared()
      await this.#take(add, position)
      // Merges that wait for a long fill would all call the peers at its end.
      if (!user && !this.#filling && progress.copyState !== 'full')
        this.#host.runInBackground(() => this.tryMerge([]))
    }
    const handled =
      listFrom === undefined
        ? check.filter((key) => progress.isListed(key))
        : await progress.list(listFrom, PAGE_KEYS)
    // Finding the lowest key takes a pass over all waiting ones, which a save does not need.
    const waitingFrom = add.length === 0 ? user?.waitingFrom : undefined
    const runs = user && { isShared: true, by: user.by, waitingFrom, hasResumed: user.hasResumed }
    // A member that no longer runs the consumer keeps its key for good.
    const { backlogFrom } = progress
    const backlog = backlogFrom !== undefined && backlogFrom >= progress.position && { backlogFrom }
    const linkedWith = this.#host.database?.peersAmong(this.#host.peers.list.map(({ id }) => id))
    const links = linkedWith?.length ? { linkedWith } : undefined
    // Read the position last, since it stands for the keys that were pruned meanwhile.
    return {
      handled,
      position: progress.saved,
      newest: progress.newest ?? '',
      copy: progress.copyState,
      runs,
      ...backlog,
      ...links,
    }
  }

  /**
   * Saves keys as handled on all members. Resolves once this one and a majority have them.
   * @throws SKERRY_EVENTS_CONSUMER_BLOCKED
   */
  async save(keys: readonly string[]): Promise<void> {
    const [own, others] = await Promise.allSettled([this.#take(keys), this.#send(keys)])
    if (own.status === 'rejected') {
      this.blocked = `it can't save the progress on its own disk: ${messageOf(own.reason)}`
      throw own.reason
    }
    if (others.status === 'rejected') throw others.reason
    this.blocked = undefined
  }

  /**
   * Learns which of these keys the other members have saved, and exchanges the position with them.
   * @throws SKERRY_EVENTS_CONSUMER_BLOCKED
   */
  async merge(keys: readonly string[]): Promise<Replies> {
    await this.#load()
    if (this.progress.copyState !== 'full')
      await (this.#filling ??= this.#fill().finally(() => (this.#filling = undefined)))
    const members = await this.#read(keys.slice(0, MAX_CALL_KEYS))
    if (keys.length > MAX_CALL_KEYS) return this.merge(keys.slice(MAX_CALL_KEYS))
    const whyBehind = this.user && (await this.#host.database?.whyBehind(members))
    if (whyBehind !== undefined) throw this.#block(whyBehind)
    this.blocked = undefined
    return members
  }

  /**
   * Fetches the keys from `from` on, so that this copy lacks none that a majority has saved.
   * @throws SKERRY_EVENTS_CONSUMER_BLOCKED
   */
  async pull(from: string): Promise<void> {
    const { replies } = await this.merge([])
    await Promise.all(replies.map(({ peer }) => this.#pullFrom(peer, from)))
  }

  async #pullFrom(peer: PlacedPeer, from: string): Promise<void> {
    const { name, progress } = this
    for (let listFrom = from; ;) {
      const call = { name, listFrom, position: progress.saved }
      const { handled, position } = await this.#host.callProgress(peer, call).catch(() => {
        throw this.#blockOnSilent([peer.id])
      })
      await this.#take(handled, position)
      if (handled.length < PAGE_KEYS) return
      listFrom = `${handled.at(-1)} `
    }
  }

  /** Like {@link merge}, but makes do with the members that answer. The running consumers report those that don't. */
  async tryMerge(keys: readonly string[]): Promise<void> {
    try {
      await this.merge(keys)
    } catch (error) {
      if (this.blocked === undefined && !this.#isClosed) throw error
    }
  }

  /** Copies the whole progress, since this disk may replace one that was part of a majority. */
  async #fill(): Promise<void> {
    await this.#markShared()
    for (const { peer, copy } of (await this.#read([])).replies) {
      const cursor = `${copy === 'full'} ${peer.id}`
      for (;;) {
        const call = { name: this.name, listFrom: this.#cursors.get(cursor) ?? '' }
        const { handled, position } = await this.#host.callProgress(peer, call).catch(() => {
          throw this.#blockOnSilent([peer.id])
        })
        await this.#take(handled, position)
        if (handled.length === 0) break
        this.#cursors.set(cursor, `${handled.at(-1)} `)
        if (!this.user || handled.length < PAGE_KEYS) continue
        // Millions of keys take minutes, which the status must explain and a stop must not wait for.
        this.blocked = 'it is still copying the progress from the other members'
        if (this.user.signal.aborted) throw this.user.signal.reason
      }
    }
    this.#cursors.clear()
    await this.#writable.setCopyState('full')
  }

  /** Needs all members, or full copies on half of them: those overlap each majority. */
  async #read(check: readonly string[]): Promise<Replies> {
    const { name, user, progress } = this
    if (!this.#host.peers.isComplete) throw this.#block('the other members are not known yet')
    const position = user && progress.saved
    const { replies, silent } = await askPeers(this.#host, { name, check, position })
    this.#noteAnswers(replies.length)
    for (const { peer, runs } of replies) {
      if (runs?.isShared === false) {
        // That member's progress reaches no other, so it must be copied again once it has stopped.
        this.#cursors.clear()
        await this.#writable.setCopyState('partial')
        throw this.#block(`${peer.id} runs it without the option 'worker', or with 'shared: false'`)
      }
      if (runs && user && runs.by !== user.by)
        throw this.#block(`${peer.id} runs it with another value of the option 'by'`)
    }
    for (const reply of replies) await this.#take(reply.handled, reply.position)
    const states = [progress.copyState, ...replies.map(({ copy }) => copy)]
    const full = states.filter((state) => state === 'full').length
    if (silent.length === 0 || 2 * full >= states.length + silent.length) return { replies, silent }
    throw this.#blockOnSilent(silent)
  }

  #send(add: readonly string[]): Promise<void> {
    const { list } = this.#host.peers
    const call = { name: this.name, add, position: this.progress.saved }
    const lacking = new Set(list.map(({ id }) => id))
    const spare = list.length + 1 - quorum(list.length + 1)
    const open = [...this.#openSaves.values()]
    const ready = list.filter(({ id }) => open.filter((one) => one === id).length < MAX_OPEN_SAVES)
    let answers = 0
    const saved = new Promise<void>((resolve, reject) => {
      const saves = ready.map(async (peer) => {
        const save = this.#host.callProgress(peer, call)
        this.#openSaves.set(save, peer.id)
        const { copy } = await save.finally(() => this.#openSaves.delete(save))
        answers++
        if (copy !== undefined) lacking.delete(peer.id)
        if (lacking.size <= spare) resolve()
      })
      void Promise.allSettled(saves).then(() =>
        lacking.size <= spare ? resolve() : reject(this.#blockOnSilent([...lacking])),
      )
    })
    return saved.finally(() => this.#noteAnswers(answers))
  }

  #noteAnswers(answers: number): void {
    const { size, up } = this.#host.peers
    const majority = quorum(size + 1)
    this.user?.noteIsolation(1 + answers < majority && up.length >= majority)
  }

  async #take(keys: readonly string[], position?: Position): Promise<void> {
    const { progress } = this
    if (position && (await this.#writable.adopt(position)) && !position.isStart)
      this.#host.runInBackground(() => progress.prune(() => this.#isClosed))
    const lacking = keys.filter((key) => !progress.has(key))
    if (lacking.length === 0) return
    await this.#writable.add(lacking, this.#host.countHandled(this.name, lacking))
    this.user?.noteHandled(lacking)
  }

  async #load(): Promise<void> {
    if (!this.#isLoaded) await this.progress.load()
    this.#isLoaded = true
  }

  async #markShared(): Promise<void> {
    if (this.progress.copyState === undefined) await this.#writable.setCopyState('partial')
  }

  get #writable(): Progress {
    if (this.#isClosed) throw skerryError('EVENTS_CLOSED')
    return this.progress
  }

  #blockOnSilent(ids: readonly string[]): SkerryError {
    const up = ids.filter((id) => this.#host.peers.get(id)?.available)
    const down = ids.filter((id) => !up.includes(id))
    const parts = [
      `it needs the progress on ${listed(ids)}`,
      down.length > 0 && `start ${listed(down)}`,
      up.length > 0 &&
        `calls to ${listed(up)} fail or time out, so check for a crash, overload or a network fault`,
    ]
    return this.#block(parts.filter((part) => part !== false).join('; '))
  }

  #block(why: string): SkerryError {
    this.blocked = why
    return skerryError('EVENTS_CONSUMER_BLOCKED', parseName(this.name).name, why)
  }
}
