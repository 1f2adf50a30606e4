import assert from 'node:assert/strict'
import type { Entry } from '../../../src/core/entry.ts'
import { NS_PER_MS } from '../../../src/core/env.ts'
import type {
  Acknowledgement,
  Commit,
  Listing,
  Store,
  Write,
  Written,
} from '../../../src/store/store.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

/** Options with which the suite opens a store. */
export interface OpenOptions {
  readonly nodeId?: string
  readonly maxClockDriftMs?: number
}

/** A place that holds one store: a directory, a server, or memory that outlives the store. */
export interface StorePlace {
  /** Opens or creates the store. The suite closes it before reopening it. */
  open(env: VirtualEnv, options: OpenOptions): Promise<Store>
  /** Copies the location, like copying a data directory. The store must be closed. */
  copy(): Promise<StorePlace>
  /** Deletes the location, after its stores are closed. */
  remove(): Promise<void>
}

/** Options of `storeSuite`. */
export interface StoreSuiteOptions {
  /** Registers a test: `test` of Vitest, node:test or any other framework. */
  readonly test: (name: string, body: () => Promise<void>) => void
  /** Creates an empty storage location. */
  readonly place: () => Promise<StorePlace>
}

/** The fixture of one test: its stores and virtual time. All stores are closed and removed at the end. */
export class Scene {
  readonly env = new VirtualEnv(1)
  readonly #makePlace: () => Promise<StorePlace>
  readonly #places: StorePlace[] = []
  readonly #open = new Set<Store>()

  constructor(makePlace: () => Promise<StorePlace>) {
    this.#makePlace = makePlace
  }

  async place(): Promise<StorePlace> {
    const place = await this.#makePlace()
    this.#places.push(place)
    return place
  }

  async copy(original: StorePlace): Promise<StorePlace> {
    const place = await original.copy()
    this.#places.push(place)
    return place
  }

  /** Opens the store at a location; by default at a new, empty one. */
  async store(options: OpenOptions & { place?: StorePlace; env?: VirtualEnv } = {}) {
    const { place = await this.place(), env = this.env, ...rest } = options
    const store = await place.open(env, { nodeId: 'here', ...rest })
    this.#open.add(store)
    return store
  }

  async close(store: Store): Promise<void> {
    this.#open.delete(store)
    await store.close()
  }

  async end(): Promise<void> {
    for (const store of this.#open) await store.close()
    for (const place of this.#places) await place.remove()
  }
}

/** Registers tests that each have a {@link Scene}. */
export function scenes(options: StoreSuiteOptions) {
  return (name: string, body: (scene: Scene) => Promise<void>): void => {
    options.test(name, async () => {
      const scene = new Scene(options.place)
      try {
        await body(scene)
      } finally {
        await scene.end()
      }
    })
  }
}

/** Makes an unconditional write of `data`, or a delete if that is null. */
export function put(path: string, data: string | null): Write {
  return { path, decide: () => data }
}

export async function set(store: Store, path: string, data: string | null): Promise<Written> {
  const [written] = await store.write([put(path, data)])
  assert.ok(written)
  return written
}

/** Builds an entry version as a peer would send it, dated `ms` milliseconds after the start of virtual time. */
export function version(path: string, ms: number, data: string | null, origin = 'there'): Entry {
  const timestamp = new VirtualEnv().now() + BigInt(ms) * NS_PER_MS
  if (data === null) return { path, created: 0n, updated: timestamp, origin, data }
  return { path, created: timestamp, updated: 0n, origin, data }
}

/** Merges versions from a peer; resolves to how many changed anything. */
export async function merge(store: Store, ...entries: Entry[]): Promise<number> {
  return (await store.merge(entries, { peer: 'peer' })).changed
}

/** Builds a peer's acknowledgement of this store's changes up to sequence number `seq`, for the path or glob `key`. */
export function said(peer: string, key: string, seq: number, epoch = 'e'): Acknowledgement {
  return { peer, key, epoch, seq, ever: seq, ownEpoch: 'own' }
}

/** Maps the paths of a listing to their data. */
export function seen({ entries }: Listing): Record<string, string | null> {
  const sorted = [...entries].sort((a, b) => (a.path < b.path ? -1 : 1))
  return Object.fromEntries(sorted.map(({ path, data }) => [path, data]))
}

/** Returns the data that readers see at the path. Also asserts that a synchronous read agrees. */
export async function dataAt(store: Store, path: string): Promise<string | null | undefined> {
  const now = store.readNow(path)
  const entry = await store.read(path)
  assert.deepEqual(now, entry, 'what it reads at once')
  return entry?.data
}

/** Resolves once readers see the path. */
export function shown(store: Store, path: string): Promise<void> {
  return new Promise((resolve) => {
    const stop = store.watch(({ changes }) => {
      if (!changes.some(({ entry, after }) => entry.path === path && after !== undefined)) return
      stop()
      resolve()
    })
  })
}

/** Resolves to the next commit. */
export function nextCommit(store: Store): Promise<Commit> {
  return new Promise((resolve) => {
    const stop = store.watch((commit) => {
      stop()
      resolve(commit)
    })
  })
}

/** Reads all changes after the sequence number `seq`, in pages of `limit`. */
export async function feedAfter(store: Store, seq: number, limit = 3) {
  const changes = []
  for (;;) {
    const page = await store.changesAfter(seq, limit)
    changes.push(...page.changes)
    if (page.upTo === seq) return changes
    assert.ok(page.upTo > seq, 'a page moves forward')
    seq = page.upTo
  }
}

/** The newest change of each path, oldest first. */
export function newestOf<Each extends { entry: Entry }>(changes: readonly Each[]): Each[] {
  const newest = new Map<string, Each>()
  for (const change of changes) {
    newest.delete(change.entry.path)
    newest.set(change.entry.path, change)
  }
  return [...newest.values()]
}

/** Makes a predicate for errors with this code. */
export function coded(code: string) {
  return (error: unknown): boolean => (error as { code?: unknown }).code === code
}
