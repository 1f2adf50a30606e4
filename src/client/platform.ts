// Structural types for the platform, so that the client needs neither DOM nor Node types and tests can pass fakes.

/** A WebSocket, as browsers, Node 22 and the package `ws` have it. */
export interface SocketLike {
  readonly readyState: number
  send(text: string): void
  close(code?: number, reason?: string): void
  addEventListener(type: 'message' | 'close' | 'error', listener: (event: object) => void): void
}

export type SocketClass = new (
  url: string,
  protocols?: string[],
  options?: { maxPayload: number; generateMask(mask: Uint8Array): unknown },
) => SocketLike

export interface EventSource {
  addEventListener(type: string, listener: () => void): void
  removeEventListener(type: string, listener: () => void): void
}

export interface Locks {
  request<T>(name: string, options: { signal: AbortSignal }, run: () => Promise<T>): Promise<T>
}

export interface Broadcast {
  postMessage(message: unknown): void
  addEventListener(type: 'message', listener: () => void): void
  close(): void
}

export interface Globals {
  readonly WebSocket?: SocketClass
  readonly document?: EventSource & { readonly visibilityState: string }
  readonly navigator?: {
    readonly locks?: Locks
    readonly onLine?: boolean
    readonly vendor?: string
    /** True on the home screen of an iPhone or iPad. */
    readonly standalone?: boolean
    readonly storage?: { persist?(): Promise<boolean> }
  }
  readonly matchMedia?: (query: string) => { readonly matches: boolean }
  readonly BroadcastChannel?: new (name: string) => Broadcast
  readonly indexedDB?: unknown
  readonly fetch?: (
    url: string,
    options: { headers: Record<string, string>; signal: AbortSignal },
  ) => Promise<{ readonly status: number }>
  addEventListener?: EventSource['addEventListener']
  removeEventListener?: EventSource['removeEventListener']
}

export const globals = globalThis as unknown as Globals

/** Wall time in nanoseconds since the Unix epoch. */
export function wallClock(): bigint {
  return BigInt(Date.now()) * 1_000_000n
}

/** Monotonic nanoseconds since the page loaded. Some browsers pause them while the device sleeps. */
export function ticks(): bigint {
  return BigInt(Math.round(performance.now() * 1e6))
}

export function after(delayMs: number, callback: () => void): () => void {
  const timer = setTimeout(callback, delayMs)
  return () => clearTimeout(timer)
}

export function randomHex(digits: number): string {
  let text = ''
  const values = crypto.getRandomValues(new Uint8Array(Math.ceil(digits / 2)))
  for (const value of values) text += value.toString(16).padStart(2, '0')
  return text.slice(0, digits)
}

/** Clocks, randomness and globals of an outbox. The simulator replaces them. */
export const platform = { globals, wallClock, ticks, after, randomHex }

export type Platform = typeof platform

/**
 * Calls every listener. An exception is rethrown asynchronously, so that it disturbs neither the other listeners nor
 * the client.
 */
export function notify<Args extends readonly unknown[]>(
  listeners: Iterable<(...args: Args) => void>,
  ...args: Args
): void {
  for (const listener of [...listeners]) {
    try {
      listener(...args)
    } catch (error) {
      setTimeout(() => {
        throw error
      })
    }
  }
}
