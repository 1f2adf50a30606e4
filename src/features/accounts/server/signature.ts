import { createHash, createHmac, timingSafeEqual } from 'node:crypto'

/** Signs a text. Each use begins its texts differently, so that no signature serves another. */
export function sign(secret: string, text: string, encoding: 'base64url' | 'hex' = 'base64url') {
  // Better Auth signs with the same secret, but by SHA-256.
  return createHmac('sha512', secret).update(text).digest(encoding)
}

/** Compares in constant time. */
export function isSame(a: string, b: string): boolean {
  const digestOf = (text: string) => createHash('sha256').update(text).digest()
  return timingSafeEqual(digestOf(a), digestOf(b))
}
