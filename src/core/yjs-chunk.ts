/** The data of one entry of a Yjs document, as `client/yjs/format.ts` writes it. */
export interface YjsChunkData {
  readonly v: 1
  readonly n: number
  readonly sealed?: unknown
  readonly copy?: unknown
  readonly sum: number
  readonly update: string
}

/** Tells the entries of Yjs documents from the app's own, without loading Yjs. It does not check for damage. */
export function isYjsChunk(data: unknown): data is YjsChunkData {
  const { v, n, sum, update } = Object(data) as Record<string, unknown>
  return v === 1 && typeof n === 'number' && typeof sum === 'number' && typeof update === 'string'
}
