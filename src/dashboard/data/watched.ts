import { useEffect, useState } from 'preact/hooks'
import { type ExactEntry, exactEntry } from '../json.ts'
import { RETRY_MS } from '../poll.ts'
import {
  encodePath,
  bodyOf,
  isDenied,
  isTransient,
  RequestError,
  requestErrorOf,
  type Session,
} from '../session.ts'

/** An entry with its version id, taken from the response's ETag. */
export interface VersionedEntry extends ExactEntry {
  readonly version: string
}

export interface WatchedEntry {
  /** The entry; undefined until it is loaded or once it is forbidden, and null if the path is empty. */
  readonly entry: VersionedEntry | null | undefined
  /** True while changes arrive over the socket. */
  readonly live: boolean
  /** True if the node reports that it lags behind its leader or is disconnected from it. */
  readonly isBehindLeader: boolean
  readonly error: RequestError | undefined
}

const UNKNOWN: WatchedEntry = {
  entry: undefined,
  live: false,
  isBehindLeader: false,
  error: undefined,
}

/** Watches a path. After each change the entry is read by REST, to get its version and exact numbers. */
export function useWatchedEntry(
  session: Session,
  path: string,
): WatchedEntry & { readonly reload: () => void } {
  const [stored, setStored] = useState<WatchedEntry>(UNKNOWN)
  const [follower, setFollower] = useState<Follower>()
  useEffect(() => {
    setStored(UNKNOWN)
    const made = new Follower(session, path, (changes) =>
      setStored((last) => ({ ...last, ...changes })),
    )
    setFollower(made)
    return () => made.close()
  }, [session, path])
  return { ...stored, reload: () => follower?.read() }
}

/** Time to wait for the watch's first value before reading by REST, since some proxies block WebSockets. */
const WATCH_TIMEOUT_MS = 2000

class Follower {
  readonly #session: Session
  readonly #path: string
  readonly #update: (changes: Partial<WatchedEntry>) => void
  readonly #close: () => void
  #known: VersionedEntry | null | undefined
  #retry: ReturnType<typeof setTimeout> | undefined
  #reading = false
  #isStale = false
  #closed = false

  constructor(session: Session, path: string, update: (changes: Partial<WatchedEntry>) => void) {
    this.#session = session
    this.#path = path
    this.#update = (changes) => void (this.#closed || update(changes))
    const watch = session.client.watch(path)
    watch.listen(() => this.#update({ live: watch.live }))
    const { sync } = session.client
    const updateLeader = (): void =>
      this.#update({ isBehindLeader: sync.state.leader?.inStep === false })
    const unsubscribe = sync.subscribe(updateLeader)
    updateLeader()
    const fallback = setTimeout(() => this.read(), WATCH_TIMEOUT_MS)
    watch.subscribe(
      (entry) => {
        clearTimeout(fallback)
        if (entry === null) this.#missing()
        else this.read()
      },
      (error) => {
        clearTimeout(fallback)
        this.#update({ live: false })
        this.#failed(requestErrorOf(error))
      },
    )
    this.#close = () => {
      clearTimeout(fallback)
      unsubscribe()
      watch.close()
    }
  }

  /** Fetches the watched entry. If a fetch is already running, schedules one more to follow it. */
  read(): void {
    clearTimeout(this.#retry)
    this.#isStale = true
    if (!this.#reading) void this.#readWhileStale()
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#retry)
    this.#close()
  }

  #failed(error: RequestError): void {
    this.#update(isDenied(error) ? { entry: undefined, error } : { error })
    clearTimeout(this.#retry)
    if (isTransient(error)) this.#retry = setTimeout(() => this.read(), RETRY_MS)
  }

  #missing(): void {
    // A read that is under way may still bring the deleted entry.
    this.#isStale = this.#reading
    this.#known = null
    this.#update({ entry: null, error: undefined })
  }

  async #readWhileStale(): Promise<void> {
    this.#reading = true
    while (this.#isStale && !this.#closed) {
      this.#isStale = false
      try {
        this.#known = await entryAt(this.#session, this.#path, this.#known)
        this.#update({ entry: this.#known, error: undefined })
      } catch (error) {
        this.#failed(requestErrorOf(error))
      }
    }
    this.#reading = false
  }
}

/**
 * Reads the entry at a path; null if the path is empty.
 * @param known the previously read entry, for a conditional request
 * @throws RequestError
 */
export async function entryAt(
  session: Session,
  path: string,
  known?: VersionedEntry | null,
): Promise<VersionedEntry | null> {
  const headers = new Headers()
  if (known) headers.set('if-none-match', `"${known.version}"`)
  try {
    const response = await session.request(encodePath(path), { headers })
    if (response.status === 304) return known!
    const entry = exactEntry(await bodyOf(response, () => response.text()))
    const version = versionOf(response)
    if (entry !== undefined && version !== undefined) return { ...entry, version }
  } catch (error) {
    if (error instanceof RequestError && error.code === 'SKERRY_NOT_FOUND') return null
    throw error
  }
  throw new RequestError('NO_ENTRY', 200, 'What is there is no entry.')
}

/** Reads the version id from a response's ETag. Ignores the prefix `W/`, which a compressing proxy may add. */
function versionOf(response: Response): string | undefined {
  return /^(?:W\/)?"([^"]*)"$/.exec(response.headers.get('etag') ?? '')?.[1]
}
