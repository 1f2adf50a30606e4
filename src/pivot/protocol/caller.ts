/** The sender of a pivot request. */
export interface Caller {
  /** IP address. */
  readonly address: string
  /** True of Skerry nodes: they take every path, and ask for changes rather than for lists. */
  readonly isSkerry: boolean
}

/** The caller where none is named: this process. */
export const LOCAL_CALLER: Caller = { address: '', isSkerry: true }

/** The User-Agent of Skerry nodes. */
export const SKERRY_AGENT = 'skerry'

/** Recognises Skerry by its User-Agent. Earlier releases send none, while Go always sends one. */
export function isSkerryAgent(userAgent: string | undefined): boolean {
  return userAgent === undefined || userAgent === SKERRY_AGENT
}
