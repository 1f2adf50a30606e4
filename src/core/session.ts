/** Tokens of release 0.3.0 state only their expiry, and all had this lifetime. */
const LEGACY_LIFETIME_SECONDS = 12 * 3600

/** The claims in the token of a sign-in. Times are in seconds, with a fraction. */
export interface SessionClaims {
  readonly sub: string
  readonly aud: string
  readonly exp: number
  readonly iat?: number
  /** When the password was checked. A renewal keeps it. */
  readonly auth_time?: number
}

export function sessionTimes(claims: SessionClaims) {
  const { exp, iat = exp - LEGACY_LIFETIME_SECONDS, auth_time: signedIn = iat } = claims
  const ms = (seconds: number) => Math.round(seconds * 1000)
  return { signedInMs: ms(signedIn), issuedMs: ms(iat), expiresMs: ms(exp) }
}

/** The token of a sign-in, with its unverified claims. Times are by the node's clock. */
export interface SessionToken {
  readonly token: string
  /** The same for all tokens that stem from one sign-in. */
  readonly session: string
  /** The same for all tokens of one user. */
  readonly subject: string
  readonly issuedMs: number
  readonly expiresMs: number
}

/**
 * Parses a sign-in token; undefined for other tokens. Nodes sign with a shared key, which identity providers never do.
 */
export function sessionToken(token = ''): SessionToken | undefined {
  try {
    const [header, claims] = token.split('.', 2).map(decoded) as [{ alg?: string }, SessionClaims]
    const { signedInMs, issuedMs, expiresMs } = sessionTimes(claims)
    if (header.alg !== 'HS256' || !(expiresMs > issuedMs)) return undefined
    const session = [claims.aud, claims.sub, signedInMs].join()
    return { token, session, subject: claims.sub, issuedMs, expiresMs }
  } catch {
    return undefined
  }
}

function decoded(part: string): unknown {
  return JSON.parse(atob(part.replaceAll('-', '+').replaceAll('_', '/')))
}
