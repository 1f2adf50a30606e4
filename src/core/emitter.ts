import { type Env, throwLater } from './env.ts'

/** An event listener. A returned promise is not awaited, unless the event's documentation says so. */
export type Listener<Args extends readonly unknown[]> = (...args: Args) => unknown

/** The wrapper that `once` registers. It keeps the original listener, so that `off` can find it. */
type OnceListener<Args extends readonly unknown[]> = Listener<Args> & { listener?: Listener<Args> }

/**
 * A typed `EventEmitter` that does not depend on Node. A slow or failing listener never affects the code that emits the
 * event.
 */
export class Emitter<Events extends Record<keyof Events, readonly unknown[]>> {
  readonly #env: Pick<Env, 'setTimer'>
  readonly #listeners = new Map<keyof Events, readonly Listener<never>[]>()

  constructor(env: Pick<Env, 'setTimer'>) {
    this.#env = env
  }

  /** Calls `listener` with every event of that name from now on. */
  on<Name extends keyof Events>(name: Name, listener: Listener<Events[Name]>): this {
    this.#listeners.set(name, [...this.listeners(name), listener])
    return this
  }

  /** Calls `listener` with the next event of that name only. */
  once<Name extends keyof Events>(name: Name, listener: Listener<Events[Name]>): this {
    const first: OnceListener<Events[Name]> = (...args) => {
      this.off(name, first)
      return listener(...args)
    }
    first.listener = listener
    // Callers use a listener's `length` to detect whether it takes a callback.
    Object.defineProperty(first, 'length', { value: listener.length })
    return this.on(name, first)
  }

  /** Removes a listener added by `on` or `once`. */
  off<Name extends keyof Events>(name: Name, listener: Listener<Events[Name]>): this {
    const kept = this.listeners(name).filter((other: OnceListener<Events[Name]>) => {
      return other !== listener && other.listener !== listener
    })
    this.#listeners.set(name, kept)
    return this
  }

  /** The same as {@link on}. */
  addListener<Name extends keyof Events>(name: Name, listener: Listener<Events[Name]>): this {
    return this.on(name, listener)
  }

  /** The same as {@link off}. */
  removeListener<Name extends keyof Events>(name: Name, listener: Listener<Events[Name]>): this {
    return this.off(name, listener)
  }

  protected listeners<Name extends keyof Events>(name: Name): readonly Listener<Events[Name]>[] {
    return (this.#listeners.get(name) as readonly Listener<Events[Name]>[] | undefined) ?? []
  }

  protected emit<Name extends keyof Events>(name: Name, ...args: Events[Name]): void {
    const failed = (error: unknown): void => this.listenerFailed(name, error)
    for (const listener of this.listeners(name)) call(() => listener(...args), failed)
  }

  /** Calls user code, and rethrows its errors asynchronously. */
  protected call(listener: () => unknown): void {
    call(listener, (error) => throwLater(this.#env, error))
  }

  protected listenerFailed(_name: keyof Events, error: unknown): void {
    throwLater(this.#env, error)
  }
}

function call(listener: () => unknown, failed: (error: unknown) => void): void {
  try {
    const promised = listener()
    if (promised instanceof Promise) promised.catch(failed)
  } catch (error) {
    failed(error)
  }
}
