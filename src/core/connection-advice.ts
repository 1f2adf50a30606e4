/** The advice after HTTP status 407. */
export const PROXY_CREDENTIALS = "the proxy's user name and password in HTTPS_PROXY or HTTP_PROXY"

/** The advice after a 403 that did not come from a node. */
export const PROXY_RULES = 'that each proxy or firewall on the way allows this address and port'

/** The advice for TLS error codes, which show that a server does run at the address. */
const CERTIFICATE_CHECKS = [
  [
    /SELF_SIGNED|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)/,
    "that --tls-ca names the certificate's authority",
  ],
  [/^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/, "the certificate's dates, and the clock of this machine"],
  [/^ERR_TLS_CERT_ALTNAME_INVALID$/, 'that the address has a name of the certificate'],
  [/ALERT_(CERTIFICATE_|BAD_CERTIFICATE|UNKNOWN_CA)/, '--tls-cert and --tls-key'],
] as const

/**
 * Returns what to check if a certificate has failed a connection; undefined for any other error.
 * @param authorities the setting that names the trusted authorities
 */
export function certificateCheck(error: Error, authorities = '--tls-ca'): string | undefined {
  const { code = '' } = (error.cause ?? error) as { code?: string }
  return CERTIFICATE_CHECKS.find(([codes]) => codes.test(code))?.[1].replace(
    '--tls-ca',
    authorities,
  )
}
