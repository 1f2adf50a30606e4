// The globals that both Safari 15.4 and React Native have, beyond ES2022. Check both before you add one.

declare function setTimeout(callback: () => void, delayMs?: number): unknown
declare function clearTimeout(timer: unknown): void
declare function atob(text: string): string
declare function btoa(text: string): string
declare function fetch(
  url: string,
  request: object,
): Promise<import('../src/client/platform.ts').HttpResponse>
declare const performance: { now(): number }

interface Array<T> {
  findLast(test: (item: T, at: number) => unknown): T | undefined
  findLastIndex(test: (item: T, at: number) => unknown): number
}

declare class AbortSignal {
  static readonly any?: (signals: AbortSignal[]) => AbortSignal
  readonly aborted: boolean
  addEventListener(type: 'abort', listener: () => void, options?: { once?: boolean }): void
  removeEventListener(type: 'abort', listener: () => void): void
}
declare class AbortController {
  readonly signal: AbortSignal
  abort(): void
}

declare class URL {
  static createObjectURL(blob: Blob): string
  static revokeObjectURL(url: string): void
  constructor(text: string, base?: string)
  readonly protocol: string
  readonly host: string
  readonly pathname: string
}

declare class TextEncoder {
  encode(text: string): Uint8Array
}

/** React Native lacks it. `test/client/phone.test.ts` runs the client without. */
declare class TextDecoder {
  constructor(encoding?: string, options?: { fatal: boolean })
  decode(bytes: Uint8Array, options?: { stream: boolean }): string
}

/** That of React Native holds no bytes: go through `src/client/files/content.ts`. */
declare class Blob {
  constructor(parts: readonly (Blob | Uint8Array | ArrayBuffer)[], options?: { type: string })
  readonly size: number
  readonly type: string
  slice(start?: number, end?: number): Blob
  arrayBuffer(): Promise<ArrayBuffer>
}

/** React Native lacks it, so the app must supply it. */
declare const crypto: { getRandomValues(bytes: Uint8Array): Uint8Array }
