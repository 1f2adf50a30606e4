import { useEffect, useRef, useState } from 'preact/hooks'
import { isDenied, isTransient, type RequestError, requestErrorOf } from './session.ts'

/** Wait before a read is repeated after a transient failure. */
export const RETRY_MS = 2000

/** The last loaded value, and any failure since. */
export interface Loaded<T> {
  /** The last value loaded; it is kept while later loads fail, unless the node denies access. */
  readonly value: T | undefined
  /** The time at which the value was loaded, in milliseconds since the epoch. */
  readonly loadedMs: number | undefined
  readonly error: RequestError | undefined
  /** The time since which every poll has failed, in milliseconds since the epoch. */
  readonly failingSinceMs: number | undefined
}

const NOTHING = {
  ...{ value: undefined, loadedMs: undefined },
  ...{ error: undefined, failingSinceMs: undefined },
}

/**
 * Repeats a load `everyMs` after each response, while the page is visible.
 * @param load must be memoised, since a new function restarts the polling
 */
export function usePolled<T>(load: () => Promise<T>, everyMs: number): Loaded<T> {
  const [loaded, setLoaded] = useState<Loaded<T>>(NOTHING)
  useEffect(() => {
    let stopped = false
    let busy = false
    let timer: ReturnType<typeof setTimeout> | undefined
    const turn = async (): Promise<void> => {
      if (busy || stopped || document.hidden) return
      busy = true
      clearTimeout(timer)
      const next = await attempt(load)
      busy = false
      if (stopped) return
      setLoaded((last) => next(last))
      timer = setTimeout(() => void turn(), everyMs)
    }
    const shown = (): void => void turn()
    document.addEventListener('visibilitychange', shown)
    addEventListener('online', shown)
    void turn()
    return () => {
      stopped = true
      clearTimeout(timer)
      document.removeEventListener('visibilitychange', shown)
      removeEventListener('online', shown)
    }
  }, [load, everyMs])
  return loaded
}

/**
 * Loads whenever a dependency changes, and retries after a transient failure. The late answer of an
 * earlier load is dropped.
 */
export function useLoaded<T>(load: () => Promise<T>, dependencies: readonly unknown[]): Loaded<T> {
  const [loaded, setLoaded] = useState<Loaded<T>>(NOTHING)
  const [tries, setTries] = useState(0)
  const turn = useRef(0)
  useEffect(() => {
    const mine = ++turn.current
    void attempt(load).then((next) => {
      if (turn.current === mine) setLoaded((last) => next(last))
    })
  }, [...dependencies, tries])
  useEffect(() => {
    if (loaded.error === undefined || !isTransient(loaded.error)) return undefined
    const timer = setTimeout(() => setTries(tries + 1), RETRY_MS)
    return () => clearTimeout(timer)
  }, [loaded])
  useEffect(() => () => void turn.current++, [])
  return loaded
}

async function attempt<T>(load: () => Promise<T>): Promise<(last: Loaded<T>) => Loaded<T>> {
  try {
    const value = await load()
    return () => ({ value, loadedMs: Date.now(), error: undefined, failingSinceMs: undefined })
  } catch (thrown) {
    const error = requestErrorOf(thrown)
    const now = Date.now()
    return ({ failingSinceMs = now, ...last }) => ({
      ...(isDenied(error) ? NOTHING : last),
      error,
      failingSinceMs,
    })
  }
}
