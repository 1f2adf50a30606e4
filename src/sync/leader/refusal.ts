import { httpUrl } from '../../core/address.ts'

/** The authentication settings that decide whether a node follows its leader to a new address. */
export interface LeaderTrust {
  /** True if the cluster secret encrypts links. Only nodes with the secret can then connect, and no token is sent. */
  readonly sealed: boolean
  /**
   * Additional hosts that may receive this node's access token. The configured leader hosts are always allowed.
   * `*.example.com` matches subdomains. Undefined if this node sends no token.
   */
  readonly tokenHosts: readonly string[] | undefined
}

/**
 * Returns the reason not to follow the leader to a new address, or undefined. The new link must be as secure as the
 * current one, and this node's token may go only to allowed hosts.
 * @param to the new address; undefined if the leader cancels its move
 * @param from the address of the current link
 * @param named the leader addresses set by an operator
 */
export function refusalOf(
  to: string | undefined,
  from: string,
  named: readonly string[],
  { sealed, tokenHosts }: LeaderTrust,
): string | undefined {
  if (!sealed && !isSecure(from)) {
    return 'the link does not prove who says so: use a secret or https://, or name the address at this node'
  }
  if (to === undefined) return undefined
  if (httpUrl(to) === undefined) return 'it is not an address'
  if (isSecure(from) && !isSecure(to)) return 'the link uses TLS, so the address must too'
  if (sealed || tokenHosts === undefined) return undefined
  const host = hostOf(to)
  const isAllowed = (pattern: string) =>
    pattern.startsWith('*.') ? host.endsWith(pattern.slice(1)) : host === pattern
  const isNamed =
    named.some((url) => hostOf(url) === host) ||
    tokenHosts.some((pattern) => isAllowed(pattern.toLowerCase()))
  return isNamed ? undefined : `it may not get this node's token: add '${host}' to leaderHost`
}

function isSecure(url: string): boolean {
  return httpUrl(url)?.startsWith('https:') === true
}

function hostOf(url: string): string {
  return /^https?:\/\/(\[[^\]]*\]|[^:/]*)/.exec(httpUrl(url) ?? '')?.[1]?.toLowerCase() ?? ''
}
