import type { Entry } from '../../core/entry.ts'
import { covers, EVERYTHING } from '../../core/path.ts'
import type { Steps, Turns } from '../../core/turns.ts'
import type { Query } from '../../core/query/query.ts'
import type { Changes, Contents } from './contents.ts'
import { ReplayBuffer } from './replay.ts'
import type { EndReason, Frame, SubscribedView, Subscription } from './subscription.ts'

/** The callbacks from a view to its owner. */
export interface ViewHost {
  /** Makes a version that is greater than all earlier versions of any view. */
  nextVersion(): string
  /** Makes the time slicer for building a long snapshot. */
  turns(): Turns
  /** Called when the last subscriber has left. */
  abandoned(view: View): void
  /** Called when a subscriber is too slow for patches. */
  collapsed(): void
}

/** The JSON overhead of a snapshot frame. */
const SNAPSHOT_CHARACTERS = 62

/** The largest snapshot built without yielding; it takes a few milliseconds. */
const MAX_AT_ONCE = 1024 * 1024

/** Patches that follow a snapshot. */
interface PendingPatches {
  readonly patches: Frame[]
  characters: number
}

/** A change that arrived while the listing was being read. */
interface EarlyChange {
  readonly seq: number
  readonly entry: Entry | undefined
}

/**
 * The live data of a pattern, shared by all its subscribers. A view starts from a listing at a sequence number, and
 * applies every later commit. Each change becomes one frame for all subscribers. Plain reads don't use views.
 */
export class View implements SubscribedView {
  readonly pattern: string
  /** Identifies the view by pattern and query. */
  readonly name: string
  /** Undefined if the view has all entries of the pattern. */
  readonly query: Query | undefined
  readonly #host: ViewHost
  readonly #subscriptions = new Set<Subscription>()
  /** Undefined until the first listing has been read. */
  #contents: Contents | undefined
  /** True while the listing is being read. */
  #isListing = true
  #bufferedChanges = new Map<string, EarlyChange>()
  /** True if a range delete or rewind has made the pending listing stale. */
  #isListingStale = false
  readonly #replay = new ReplayBuffer()
  #seq = 0
  #version = ''
  #snapshot: Frame | undefined
  /** Subscriptions that wait while a long snapshot is built. */
  readonly #waiting = new Set<Subscription>()
  #isRenewing = false
  /** The patches since the long snapshot was begun; undefined once a new snapshot would be shorter. */
  #pending: PendingPatches | undefined

  constructor({ pattern, name, query }: Pick<View, 'pattern' | 'name' | 'query'>, host: ViewHost) {
    this.name = name
    this.query = query
    this.pattern = pattern
    this.#host = host
  }

  get subscribers(): number {
    return this.#subscriptions.size
  }

  /** The approximate size of the contents. */
  get characters(): number {
    return this.#contents?.characters ?? 0
  }

  /**
   * Sets the contents as of a sequence number, and applies the changes buffered while they were read.
   * @returns false if the contents are stale and must be read again
   */
  *fill(seq: number, contents: Contents): Steps<boolean> {
    if (this.#isListingStale) {
      this.#isListingStale = false
      return false
    }
    this.#seq = seq
    const early = [...this.#bufferedChanges].filter(([, change]) => change.seq >= seq)
    const changes = new Map(early.map(([path, { entry }]) => [path, entry]))
    if (changes.size > 0) yield* applying(contents, changes)
    this.#bufferedChanges.clear()
    this.#isListing = false
    const isRefilled = this.#contents !== undefined
    this.#contents = contents
    if (isRefilled) {
      this.#publish(undefined)
      return true
    }
    this.#version = this.#host.nextVersion()
    for (const subscription of this.#subscriptions) subscription.catchUp()
    return true
  }

  /** Buffers changes until the next `fill`. @returns false if a listing is already being read */
  invalidate(): boolean {
    this.#bufferedChanges.clear()
    this.#isListingStale = this.#isListing
    this.#isListing = true
    return !this.#isListingStale
  }

  /** Applies a range delete. */
  delete(glob: string): void {
    if (this.#isListing) this.invalidate()
    else if (this.#contents!.delete(covers(glob, this.pattern) ? EVERYTHING : glob)) {
      this.#publish(undefined)
    }
  }

  /** Applies a commit's changes within the pattern. */
  *change(seq: number, changes: Changes): Steps<void> {
    if (this.#isListing) {
      for (const [path, entry] of changes) this.#bufferedChanges.set(path, { seq, entry })
      return
    }
    // An equal number must pass: a deferred version becomes visible without a new sequence number.
    if (seq < this.#seq) return
    this.#seq = seq
    const operations = yield* applying(this.#contents!, changes)
    if (operations?.length !== 0) this.#publish(operations)
  }

  /** Publishes a new version: as a patch of these operations, or without them as a snapshot. */
  #publish(operations: readonly string[] | undefined): void {
    const previous = this.#version
    this.#version = this.#host.nextVersion()
    this.#snapshot = undefined
    const patch = this.#patch(operations, previous)
    if (patch === undefined) this.#replay.clear()
    else this.#replay.add(previous, patch, this.#snapshotCharacters)
    this.#addPending(patch)
    for (const subscription of this.#subscriptions) subscription.deliver(patch)
  }

  #addPending(patch: Frame | undefined): void {
    const pending = this.#pending
    if (pending === undefined) return
    if (patch !== undefined) pending.patches.push(patch)
    pending.characters += patch?.text.length ?? Infinity
    if (pending.characters > this.#snapshotCharacters) this.#pending = undefined
  }

  /**
   * Adds a subscriber and brings it up to date: by the missed patches if they are kept and shorter than a snapshot,
   * otherwise by a snapshot.
   * @param version the subscriber's version from an earlier subscription; if it is current, nothing is sent
   */
  join(subscription: Subscription, version: string | undefined): void {
    this.#subscriptions.add(subscription)
    if (this.#contents === undefined || version === this.#version) return
    const missed =
      version === undefined ? undefined : this.#replay.since(version, this.#snapshotCharacters)
    if (missed === undefined) subscription.catchUp()
    else for (const patch of missed) subscription.deliver(patch)
  }

  leave(subscription: Subscription): void {
    this.#subscriptions.delete(subscription)
    this.#waiting.delete(subscription)
    if (this.subscribers === 0) this.#host.abandoned(this)
  }

  collapsed(): void {
    this.#host.collapsed()
  }

  /** Sends the subscription a snapshot, which is built once for all subscribers. */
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

  /** Builds a long snapshot in time slices. Patches made meanwhile are sent after it. */
  async #renewWaiting(): Promise<void> {
    this.#isRenewing = true
    try {
      let frames: readonly Frame[] | undefined
      while (frames === undefined && this.#waiting.size > 0) {
        const pending = (this.#pending = { patches: [], characters: 0 })
        const version = this.#version
        const snapshot = longFrame(version, await this.#contents!.jsonInTurns(this.#host.turns()))
        if (version === this.#version) this.#snapshot = snapshot
        if (this.#pending === pending) frames = [snapshot, ...pending.patches]
      }
      const renewed = [...this.#waiting]
      this.#waiting.clear()
      for (const subscription of renewed) subscription.renewed(frames!)
    } catch {
      for (const subscription of this.#waiting) subscription.end('failed')
    } finally {
      this.#pending = undefined
      this.#isRenewing = false
    }
  }

  /** Ends every subscription. */
  end(reason: EndReason): void {
    for (const subscription of this.#subscriptions) subscription.end(reason)
  }

  /** The approximate length of a snapshot frame. */
  get #snapshotCharacters(): number {
    return this.#contents!.characters + SNAPSHOT_CHARACTERS
  }

  /** The patch from the previous version to this one; undefined if a snapshot is shorter. */
  #patch(operations: readonly string[] | undefined, previous: string): Frame | undefined {
    const patch = operations?.join(',')
    if (patch === undefined || patch.length > this.#contents!.characters) return undefined
    const versions = `"version":"${this.#version}","previous":"${previous}"`
    return { text: `{"snapshot":false,${versions},"data":[${patch}]}` }
  }
}

/** Applies changes. Only read filters pause, and the backlog keeps other changes from their view meanwhile. */
function* applying(contents: Contents, changes: Changes): Steps<string[] | undefined> {
  return contents.apply(contents.filtering ? yield* contents.filtering(changes) : changes)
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
