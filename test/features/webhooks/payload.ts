export interface Payload {
  readonly type: string
  readonly timestamp: string
  readonly data: { readonly path: string; readonly data?: unknown; readonly deferred?: true }
}

/** Sums a request up as `a/1=5` or `a/2 deleted`. */
export function brief({ type, data: { path, data } }: Payload): string {
  return type === 'entry.deleted' ? `${path} deleted` : `${path}=${JSON.stringify(data)}`
}
