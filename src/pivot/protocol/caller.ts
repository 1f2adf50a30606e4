/** The sender of a pivot request. */
export interface Caller {
  readonly address: string
  /** True for Skerry nodes, which accept every path and can fetch deltas instead of full lists. */
  readonly isSkerry: boolean
}

export const LOCAL_CALLER: Caller = { address: '', isSkerry: true }

export const SKERRY_AGENT = 'skerry'

/** Recognises Skerry by its User-Agent. Earlier releases send none, while Go always sends one. */
export function isSkerryAgent(userAgent: string | undefined): boolean {
  return userAgent === undefined || userAgent === SKERRY_AGENT
}
