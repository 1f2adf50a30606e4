// Code decides by an error's `code` and `reason`. Nodes up to 0.5.0 send no reason, so this file reads their messages.

const REASONS = [
  'token-expired',
  'permissions-changed',
  'not-connected',
  'account-deleted',
] as const

/** Tells apart errors of one code. `not-connected` arises only in commands, and means that no request was sent. */
export type ErrorReason = (typeof REASONS)[number]

interface Reported {
  readonly message: string
  readonly reason?: string | undefined
}

/** Clients up to 0.5.0 look for these words, so messages must keep them. */
export const TOKEN_EXPIRED = 'has expired'
export const PERMISSIONS_CHANGED = 'its rights have changed'

export function withReason<E extends Error>(reason: ErrorReason | undefined, error: E): E {
  return reason === undefined ? error : Object.assign(error, { reason })
}

/** Returns the reason of an error. Ignores other values, since an application's error may have a private `reason`. */
export function reasonIn(error: object): ErrorReason | undefined {
  return REASONS.find((reason) => reason === (error as Reported).reason)
}

/** True if a node has refused a token because it has expired. */
export function isTokenExpiry({ reason, message }: Reported): boolean {
  return reason ? reason === 'token-expired' : message.includes(TOKEN_EXPIRED)
}

/**
 * True for the answer by which a node ends a waiting request once its caller's permissions change. The token may still
 * be valid, as the next request will show.
 * @param answer the error, or the body of the response
 */
export function isPermissionsChange(status: number, answer: Reported | string): boolean {
  if (status !== 401) return false
  try {
    const { reason, message } =
      typeof answer === 'string' ? (JSON.parse(answer) as Reported) : answer
    return reason ? reason === 'permissions-changed' : message.includes(PERMISSIONS_CHANGED)
  } catch {
    // A proxy has answered in the node's place.
    return false
  }
}

/** True for the error of an older node, which mistakes a route for the path of an entry. */
export function lacksRoute({ code, message }: Reported & { code: string }, route: string): boolean {
  return /^SKERRY_PATH_/.test(code) && message.includes(route.slice(1))
}

/** Clients up to 0.6.0 look for these words, so messages must keep them. */
const BATCH_PREFIX = /^write (\d+) of the batch: /

/** Returns the index of the write that has failed a batch. In a delivery, nodes up to 0.6.0 send only the message. */
export function failedItemIn({ item, message }: Reported & { item?: number }): number | undefined {
  const index = item ?? BATCH_PREFIX.exec(message)?.[1]
  return index === undefined ? undefined : Number(index)
}

export function withoutBatchPrefix(message: string): string {
  return message.replace(BATCH_PREFIX, '')
}
