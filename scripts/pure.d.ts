// The part of AbortController that the pure folders use. Every runtime has it, and it is neither clock nor IO.
declare class AbortSignal {
  static abort(): AbortSignal
  readonly aborted: boolean
  readonly reason: unknown
  addEventListener(type: 'abort', listener: () => void, options?: { once?: boolean }): void
  removeEventListener(type: 'abort', listener: () => void): void
}
declare class AbortController {
  readonly signal: AbortSignal
  abort(reason?: unknown): void
}

// The same holds for decoding text.
declare class TextDecoder {
  constructor(encoding: string, options: { fatal: boolean })
  decode(bytes: Uint8Array, options: { stream: boolean }): string
}

declare function atob(text: string): string
