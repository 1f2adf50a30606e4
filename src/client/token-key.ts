/** A key for a token that does not reveal it. All tokens of one JWT subject have the same key. */
export function tokenKey(token: string): string {
  try {
    const claims = atob(token.split('.')[1]!.replaceAll('-', '+').replaceAll('_', '/'))
    const { sub } = JSON.parse(claims) as { sub?: string }
    if (sub) return `j${sub}`
  } catch {
    // It is no JWT.
  }
  let hash = 0
  for (const char of token) hash = Math.imul(hash ^ char.codePointAt(0)!, 16_777_619)
  return `t${hash}`
}
