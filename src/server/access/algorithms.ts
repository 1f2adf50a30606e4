/** Only asymmetric algorithms are allowed, so that a public key can't be used as a shared secret. */
export const JWT_ALGORITHMS: readonly string[] = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519'],
]

/** True if the keys are kept in a file, and not at an address. */
export function isKeyFile(jwks: string): boolean {
  return !/^https?:\/\//.test(jwks)
}
