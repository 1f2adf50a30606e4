import type { Entry } from '../../core/entry.ts'
import { covers, EVERYTHING } from '../../core/path.ts'
import type { Turns } from '../../core/turns.ts'
import type { Query } from '../../core/query/query.ts'
import type { Changes, Contents } from './contents.ts'
import { History } from './replay.ts'
import type { EndReason, Frame, SubscribedView, Subscription } from './subscription.ts'

/** What a view needs of what it belongs to. */
export interface ViewHost {
  /** A version that no view had before, and greater than all of them. */
  nextVersion(): string
  /** Has others have their turn while a long list is put together. */
  turns(): Turns
  /** The last subscriber has gone. */
  abandoned(view: View): void
  /** A subscriber was too slow for patches. */
  collapsed(): void
}

/** What a snapshot has besides its data: names, signs and the version. */
const SNAPSHOT_CHARACTERS = 62

/** A snapshot of up to so many characters is put together in one go, which takes some milliseconds. */
const MAX_AT_ONCE = 1024 * 1024

/** Patches that follow a snapshot. */
interface Since {
  readonly patches: Frame[]
  characters: number
}

/** A change that came while the listing was on its way. */
interface EarlyChange {
  readonly seq: number
  readonly entry: Entry | undefined
}

/**
 * One pattern as its subscribers see it, shared by all of them: a listing of the store at a sequence number, and
 * then every commit after it. Each change becomes one frame for everybody. Plain reads never touch it.
 */
export class View implements SubscribedView {
  readonly pattern: string
  /** Tells it from other views of the pattern. */
  readonly name: string
  /** Undefined for the whole of the pattern. */
  readonly query: Query | undefined
  readonly #host: ViewHost
  readonly #subscriptions = new Set<Subscription>()
  /** Undefined until the listing is there. */
  #contents: Contents | undefined
  /** True while a listing is on its way. */
  #isListing = true
  #early = new Map<string, EarlyChange>()
  /** True if more was deleted since the listing was asked for than the changes tell. */
  #isListingOld = false
  readonly #history = new History()
  #seq = 0
  #version = ''
  #snapshot: Frame | undefined
  /** Subscriptions that wait while a long snapshot is put together. */
  readonly #waiting = new Set<Subscription>()
  #isRenewing = false
  /** The patches since that was begun; undefined once the whole is shorter. */
  #since: Since | undefined

  constructor({ pattern, name, query }: Pick<View, 'pattern' | 'name' | 'query'>, host: ViewHost) {
    this.name = name
    this.query = query
    this.pattern = pattern
    this.#host = host
  }

  /** How many watch. */
  get subscribers(): number {
    return this.#subscriptions.size
  }

  /** About how many characters it holds. */
  get characters(): number {
    return this.#contents?.characters ?? 0
  }

  /** True if nobody watches. */
  get isAbandoned(): boolean {
    return this.#subscriptions.size === 0
  }

  /**
   * Takes the contents as of a sequence number. The view was following the feed since before they were read.
   * @returns false if they are needed once more
   */
  fill(seq: number, contents: Contents): boolean {
    if (this.#isListingOld) {
      this.#isListingOld = false
      return false
    }
    this.#seq = seq
    const early = [...this.#early].filter(([, change]) => change.seq >= seq)
    if (early.length > 0) contents.apply(new Map(early.map(([path, { entry }]) => [path, entry])))
    this.#early.clear()
    this.#isListing = false
    const isRefilled = this.#contents !== undefined
    this.#contents = contents
    if (isRefilled) {
      this.#show(undefined)
      return true
    }
    this.#version = this.#host.nextVersion()
    for (const subscription of this.#subscriptions) subscription.catchUp()
    return true
  }

  /** Holds changes back until the next `fill`. @returns false if a listing is on its way already */
  invalidate(): boolean {
    this.#early.clear()
    this.#isListingOld = this.#isListing
    this.#isListing = true
    return !this.#isListingOld
  }

  /** Takes that all is gone that the glob matches. */
  delete(glob: string): void {
    if (this.#isListing) this.invalidate()
    else if (this.#contents!.delete(covers(glob, this.pattern) ? EVERYTHING : glob)) {
      this.#show(undefined)
    }
  }

  /** Takes what a commit changed within the pattern. */
  change(seq: number, changes: Changes): void {
    if (this.#isListing) {
      for (const [path, entry] of changes) this.#early.set(path, { seq, entry })
      return
    }
    // A deferred version that is released comes under the number that the listing had, too.
    if (seq < this.#seq) return
    this.#seq = seq
    const operations = this.#contents!.apply(changes)
    if (operations?.length !== 0) this.#show(operations)
  }

  /** Makes a new version of the contents, which these operations lead to; undefined if only the whole says it. */
  #show(operations: readonly string[] | undefined): void {
    const previous = this.#version
    this.#version = this.#host.nextVersion()
    this.#snapshot = undefined
    const patch = this.#patch(operations, previous)
    if (patch === undefined) this.#history.clear()
    else this.#history.add(previous, patch, this.#worth)
    this.#noteSince(patch)
    for (const subscription of this.#subscriptions) subscription.deliver(patch)
  }

  #noteSince(patch: Frame | undefined): void {
    const since = this.#since
    if (since === undefined) return
    if (patch !== undefined) since.patches.push(patch)
    since.characters += patch?.text.length ?? Infinity
    if (since.characters > this.#worth) this.#since = undefined
  }

  /**
   * Takes a subscriber, which then gets every change. First it gets nothing if it already has this version, the
   * patches that it missed if they are known and shorter than the whole, and otherwise a snapshot.
   * @param version what the subscriber has, from an earlier subscription
   */
  join(subscription: Subscription, version: string | undefined): void {
    this.#subscriptions.add(subscription)
    if (this.#contents === undefined || version === this.#version) return
    const missed = version === undefined ? undefined : this.#history.since(version, this.#worth)
    if (missed === undefined) subscription.catchUp()
    else for (const patch of missed) subscription.deliver(patch)
  }

  leave(subscription: Subscription): void {
    this.#subscriptions.delete(subscription)
    this.#waiting.delete(subscription)
    if (this.isAbandoned) this.#host.abandoned(this)
  }

  /** A subscriber was too slow, and gets a snapshot in the place of patches. */
  collapsed(): void {
    this.#host.collapsed()
  }

  /** Has the subscription take the whole, which is put together once, however many ask for it. */
  renew(subscription: Subscription): void {
    const contents = this.#contents!
    if (this.#snapshot === undefined && contents.characters > MAX_AT_ONCE) {
      this.#waiting.add(subscription)
      if (!this.#isRenewing) void this.#renewWaiting()
      return
    }
    try {
      this.#snapshot ??= frameOf(this.#version, contents.json())
    } catch {
      return subscription.end('failed')
    }
    subscription.renewed([this.#snapshot])
  }

  /** Puts a long snapshot together while others have their turn. The patches that come meanwhile follow it. */
  async #renewWaiting(): Promise<void> {
    this.#isRenewing = true
    try {
      let frames: readonly Frame[] | undefined
      while (frames === undefined && this.#waiting.size > 0) {
        const since = (this.#since = { patches: [], characters: 0 })
        const version = this.#version
        const snapshot = longFrame(version, await this.#contents!.jsonInTurns(this.#host.turns()))
        if (version === this.#version) this.#snapshot = snapshot
        if (this.#since === since) frames = [snapshot, ...since.patches]
      }
      const renewed = [...this.#waiting]
      this.#waiting.clear()
      for (const subscription of renewed) subscription.renewed(frames!)
    } catch {
      for (const subscription of this.#waiting) subscription.end('failed')
    } finally {
      this.#since = undefined
      this.#isRenewing = false
    }
  }

  /** Ends every subscription. */
  end(reason: EndReason): void {
    for (const subscription of this.#subscriptions) subscription.end(reason)
  }

  /** About how many characters a snapshot has. */
  get #worth(): number {
    return this.#contents!.characters + SNAPSHOT_CHARACTERS
  }

  /** The patch from the previous version to this one, or undefined where the whole is shorter. */
  #patch(operations: readonly string[] | undefined, previous: string): Frame | undefined {
    const patch = operations?.join(',')
    if (patch === undefined || patch.length > this.#contents!.characters) return undefined
    const versions = `"version":"${this.#version}","previous":"${previous}"`
    return { text: `{"snapshot":false,${versions},"data":[${patch}]}` }
  }
}

function frameOf(version: string, json: string): Frame {
  return { text: `{"snapshot":true,"version":"${version}","data":${json}}` }
}

function longFrame(version: string, parts: readonly string[]): Frame {
  const [head, tail] = frameOf(version, '\n').text.split('\n') as [string, string]
  const last = parts.length - 1
  const frames = parts.map((part, at) => {
    return { text: `${at === 0 ? head : ''}${part}${at === last ? tail : ''}` }
  })
  return {
    parts: frames,
    get text() {
      return frames.map(({ text }) => text).join('')
    },
  }
}
