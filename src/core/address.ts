const MAX_PORT = 65_535
const ADDRESS =
  /^(?:(https?|wss?):\/\/)?(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9_.-]+)(?::(\d{1,5}))?(\/[^\s?#]*)?$/

/** Matches user and password in URLs, except in the usage text `[user:password@]`. */
const CREDENTIALS = /(:\/\/)[^\s/?#'"]*@(?!\])/g

/** Matches the user and password in a malformed URL: the scheme is missing, or the password has `/` or `#`. */
const MISTYPED = /(^|[\s'"]|:\/\/)[\w.%-]{0,64}:(?!\/\/)\S{1,256}@(?!\])/g

/** Redacts user and password from the URLs in a text. */
export function shownAddresses(text: string): string {
  return text.includes('@') ? text.replace(CREDENTIALS, '$1…@') : text
}

/** Redacts credentials from the invalid value of an option, which may be a mistyped URL. */
export function shownOption(text: string): string {
  return shownAddresses(text.replace(MISTYPED, '$1…@'))
}

/**
 * Joins a node's base URL and a target such as `/users/ada`. Unlike `new URL('//users/ada', base)`, it keeps the path
 * prefix of a proxy and never leads to another host.
 */
export function addressAt(base: string, target: string): string {
  return `${base.replace(/\/+$/, '')}/${target.replace(/^\//, '')}`
}

/** Normalises `http(s)://…`, `ws(s)://…` or `host:port` to an HTTP URL without a trailing slash; else undefined. */
export function httpUrl(address: string): string | undefined {
  const found = ADDRESS.exec(address)
  if (found === null || Number(found[3] ?? 0) > MAX_PORT) return undefined
  const [, scheme = 'http', host, port, path = ''] = found
  const secure = scheme === 'https' || scheme === 'wss'
  const authority = port === undefined ? host : `${host}:${port}`
  return `${secure ? 'https' : 'http'}://${authority}${path.replace(/\/+$/, '')}`
}
