import { backoffSpanMs } from '../core/backoff.ts'
import type { FileReference } from '../core/file.ts'
import { optionsMistake } from '../core/mistakes/arguments.ts'
import type { ListQuery } from '../core/query/options.ts'
import type { Watch } from '../core/watch.ts'
import type { Client } from './client.ts'
import { ClientError, clientError, refuseMistake } from './error.ts'
import type { Resettable } from './files/files.ts'
import { targetFor } from './find.ts'
import { type SyncState, UNCONNECTED } from './status.ts'
import { ON_RESET, system } from './system.ts'

// The state of watches and files that components render, shared by React and Vue.

/** A value that changes. Its source is open from `subscribe` until the returned function is called. */
export interface Store<T> {
  readonly subscribe: (onChange: () => void) => () => void
  readonly snapshot: () => T
}

/** A client, or none, as on a server and before the app has connected. A hook then gives its empty state. */
export type Optional<C> = C | null | undefined

function constantStore<T>(value: T): Store<T> {
  return { subscribe: () => () => undefined, snapshot: () => value }
}

export function syncStore(client: Optional<Pick<Client, 'sync'>>): Store<SyncState> {
  if (!client) return constantStore(UNCONNECTED)
  const { sync } = client
  return { subscribe: (onChange) => sync.subscribe(onChange), snapshot: () => sync.state }
}

export interface Seen<V> {
  /** The newest value; undefined before anything is known. */
  readonly value: V | undefined
  /** True while the node sends updates. */
  readonly live: boolean
  /** False while there is no value, or while the device may lack some entries of the list. */
  readonly complete: boolean
  /** The error, if the node refused the watch or its arguments are invalid. */
  readonly failure: ClientError | undefined
  /** Set while no value can come: the node is out of reach, and the device has nothing to show. */
  readonly unavailable?: true | undefined
}

/** The options of `useWatch`. It is a union, since a `ListQuery<any>` fits only its own interface. */
export type UseWatchOptions<T = unknown> = ListQuery<T> | HookOptions<T>

interface HookOptions<T> extends ListQuery<T> {
  /**
   * True shows the previous list while that of new arguments loads, with `complete` and `live` false. No list is carried
   * across a change of user or client. Default false.
   */
  readonly keepPreviousValue?: boolean | undefined
}

export function watchTarget(path: string, options: object | undefined): string {
  refuseMistake(optionsMistake(options))
  return targetFor(path, options && { ...options, keepPreviousValue: undefined })
}

export function keepsPrevious(options: HookOptions<unknown> | undefined): boolean {
  return options?.keepPreviousValue === true
}

/**
 * The watch whose value one hook shows. It stays open until its successor has a value, so the client withdraws its
 * value at a change of user like any other.
 */
export class ShownWatch {
  watch: Watch<unknown, ClientError> | undefined
  #stores = 0

  get value(): unknown {
    return this.watch?.failure ? undefined : this.watch?.value
  }

  replace(watch?: Watch<unknown, ClientError>): void {
    if (watch !== this.watch) this.watch?.close()
    this.watch = watch
  }

  /** Keeps the watch open until the result is called. React and Vue open the next store in that same task. */
  retain(listener: () => void): () => void {
    const stop = this.watch?.listen(listener)
    this.#stores++
    return () => {
      stop?.()
      void Promise.resolve().then(() => --this.#stores === 0 && this.replace())
    }
  }
}

export const NOTHING: Seen<unknown> = Object.freeze({
  value: undefined,
  live: false,
  complete: false,
  failure: undefined,
})

/** Describes what was thrown while the arguments of a hook were read, as when one is undefined after a sign-out. */
export function argumentFailure(error: unknown): ClientError {
  if (error instanceof ClientError) return error
  return clientError('CLIENT_OPTION_INVALID', 'arguments', String(error))
}

/** Returns a text that changes with what `read` returns or throws. */
export function keyOf(read: () => string): string {
  try {
    return read()
  } catch (error) {
    return `\0${String(error)}`
  }
}

/**
 * Shows a watch. If that can't be opened, shows no value and the failure.
 * @param shown for `keepPreviousValue`: shared by the stores of one hook and client
 */
export function watchStore(
  client: Optional<object>,
  target: () => string,
  shown?: ShownWatch,
): Store<Seen<unknown>> {
  if (!client) return constantStore(NOTHING)
  let seen = NOTHING
  let isOpen = false
  const subscribe = (onChange: () => void): (() => void) => {
    let watch: Watch<unknown, ClientError>
    try {
      watch = (client as Client).watch(target())
    } catch (error) {
      shown?.replace()
      seen = Object.freeze({ ...NOTHING, failure: argumentFailure(error) })
      return () => undefined
    }
    const refresh = (): void => {
      const { value, live, complete, failure, unavailable } = watch
      const isLoading = value === undefined && !failure && !unavailable
      const previous = isLoading ? shown?.value : undefined
      if (previous === undefined) shown?.replace(watch)
      seen = Object.freeze({
        value: previous ?? value,
        live,
        complete,
        failure,
        ...(unavailable && { unavailable }),
      })
    }
    const changed = (): void => {
      refresh()
      onChange()
    }
    const stops = [watch.listen(changed), shown?.retain(changed)]
    isOpen = true
    refresh()
    return () => {
      isOpen = false
      for (const stop of stops) stop?.()
      if (shown?.watch !== watch) watch.close()
    }
  }
  const snapshot = (): Seen<unknown> => {
    // React renders before it subscribes.
    if (shown && !isOpen && seen.value !== shown.value)
      seen = Object.freeze({ ...NOTHING, value: shown.value })
    return seen
  }
  return { subscribe, snapshot }
}

export interface SeenFile {
  /** An address for `<img>` or a link; undefined until the file is here. */
  readonly url: string | undefined
  /** The error of the last try, such as SKERRY_FILE_NOT_HERE. */
  readonly failure: ClientError | undefined
}

export const NO_FILE: SeenFile = Object.freeze({ url: undefined, failure: undefined })
const FILE_RETRY_MS = { least: 1000, most: 30_000 }

/** Loads a file, and tries again until it is here. Starts over when the user changes. */
export function fileStore(
  client: Optional<Pick<Client, 'files'>>,
  path: string,
  file?: FileReference | null,
): Store<SeenFile> {
  if (!client) return constantStore(NO_FILE)
  let seen = NO_FILE
  const start = (onChange: () => void): (() => void) => {
    let isEnded = false
    let cancel: (() => void) | undefined
    const load = async (tries: number): Promise<void> => {
      const next = await client.files.url(path, file!).then(
        (url) => ({ url, failure: undefined }),
        (failure: ClientError) => ({ url: undefined, failure }),
      )
      if (isEnded) return release(next)
      seen = next
      onChange()
      // Don't fetch damaged bytes again and again.
      if (next.failure && next.failure.status !== 422)
        cancel = system.after(
          backoffSpanMs(tries, FILE_RETRY_MS.least, FILE_RETRY_MS.most),
          () => void load(tries + 1),
        )
    }
    if (file) void load(0)
    return () => {
      isEnded = true
      cancel?.()
      release(seen)
      seen = NO_FILE
    }
  }
  const subscribe = (onChange: () => void): (() => void) => {
    let stop = start(onChange)
    const stopResets = (client.files as Resettable)[ON_RESET]?.(() => {
      stop()
      stop = start(onChange)
      onChange()
    })
    return () => {
      stopResets?.()
      stop()
    }
  }
  return { subscribe, snapshot: () => seen }
}

function release({ url }: SeenFile): void {
  if (url?.startsWith('blob:')) URL.revokeObjectURL(url)
}
