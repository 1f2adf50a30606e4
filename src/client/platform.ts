// Structural types for the platform, so that the client needs neither DOM nor Node types and tests can pass fakes.

/** The part of the WebSocket API that the client needs. Browsers, Node and the package `ws` provide it. */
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
  request<T>(
    name: string,
    options: { signal?: AbortSignal; steal?: boolean },
    run: () => Promise<T>,
  ): Promise<T>
}

export interface Broadcast {
  postMessage(message: unknown): void
  addEventListener(type: 'message', listener: (event: { readonly data: unknown }) => void): void
  close(): void
}

export interface Frame {
  hidden: boolean
  readonly isConnected: boolean
  readonly contentWindow: { readonly indexedDB?: unknown } | null
  remove(): void
}

export interface PageDocument extends EventSource {
  readonly baseURI?: string
  readonly visibilityState: string
  readonly head?: { append(frame: Frame): void }
  createElement(name: 'iframe'): Frame
}

interface BlobReader {
  readonly result: ArrayBuffer
  readonly error: Error | null
  onload: (() => void) | null
  onerror: (() => void) | null
  readAsArrayBuffer(blob: object): void
}

/** The browser APIs that the client uses where they exist. */
export interface Globals extends Partial<EventSource> {
  readonly WebSocket?: SocketClass
  readonly console?: { warn(message: string): void }
  readonly document?: PageDocument
  readonly location?: { readonly href: string }
  readonly navigator?: {
    readonly product?: string
    readonly onLine?: boolean
    readonly locks?: Locks
    readonly vendor?: string
    /** True if the web app was launched from the home screen of an iPhone or iPad. */
    readonly standalone?: boolean
    readonly storage?: { persist?(): Promise<boolean> }
  }
  readonly matchMedia?: (query: string) => { readonly matches: boolean }
  readonly BroadcastChannel?: new (name: string) => Broadcast
  readonly MessageChannel?: new () => {
    readonly port1: { onmessage: (() => void) | null; close(): void }
    readonly port2: { postMessage(message: unknown): void }
  }
  readonly indexedDB?: unknown
  readonly FileReader?: new () => BlobReader
}

export interface HttpRequest {
  readonly method?: string
  readonly headers: Record<string, string>
  readonly body?: string | Uint8Array<ArrayBuffer>
  readonly cache?: 'no-store'
  readonly redirect?: 'error'
  readonly signal: AbortSignal
}

export interface HttpResponse {
  /** The address that has answered, after any redirects. */
  readonly url?: string
  readonly ok: boolean
  readonly status: number
  readonly headers: { get(name: string): string | null }
  json(): Promise<unknown>
  text(): Promise<string>
  arrayBuffer(): Promise<ArrayBuffer>
}

/** The platform services that a client uses. `system.ts` has the real ones, and the simulator passes its own. */
export interface Platform {
  readonly globals: Globals
  /** The wall clock, in whole milliseconds since the Unix epoch. It may jump. */
  readonly nowMs: () => number
  /** Milliseconds since the page loaded. Some browsers pause them while the device sleeps. */
  readonly monotonicMs: () => number
  /** Sets a timer. Returns a function that cancels it. */
  readonly after: (delayMs: number, callback: () => void) => () => void
  /** Makes a signal that aborts after the delay, and keeps no process alive. */
  readonly timeout: (delayMs: number) => AbortSignal
  readonly randomHex: (digits: number) => string
  /** Parses the data that watches get from the node. Default `JSON.parse`. */
  readonly parseWatched?: (json: string) => unknown
  readonly fetch: (url: string, request: HttpRequest) => Promise<HttpResponse>
  /**
   * Runs an `import()` of code that is loaded on demand. A call after a failure tries again.
   * @param name one of the module's exports
   * @throws SKERRY_CLIENT_LOAD_FAILED
   */
  readonly load: <Module extends object>(
    importer: () => Promise<Module>,
    name: keyof Module,
  ) => Promise<Module>
  /** Only tests and the simulator set this. */
  readonly probe?: LoadProbe
}

/** Checks how a device loads its entries on demand. */
export interface LoadProbe {
  /** Replaces the size, in characters, from which a start leaves the entries on the disk. */
  readonly partialFrom?: number | undefined
  /** Called at each use of a path or glob that was not loaded. It would otherwise look like a missing entry. */
  readonly onUnloaded: (pattern: string) => void
}

export function isReactNative({ navigator }: Globals): boolean {
  return navigator?.product === 'ReactNative'
}

export function sleep({ after }: Platform, delayMs: number): Promise<void> {
  return new Promise((resolve) => after(delayMs, resolve))
}
