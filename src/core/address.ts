const MAX_PORT = 65_535
const ADDRESS =
  /^(?:(https?|wss?):\/\/)?(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9_.-]+)(?::(\d{1,5}))?(\/[^\s?#]*)?$/

/** Name and password of the addresses in a text, except in the usage `[user:password@]`. */
const CREDENTIALS = /(:\/\/)[^\s/?#'"]*@(?!\])/g

/** The same in mistyped addresses: without a scheme, or with signs such as `/` and `#` in the password. */
const MISTYPED = /(^|[\s'"]|:\/\/)[\w.%-]{0,64}:(?!\/\/)\S{1,256}@(?!\])/g

/** The text as it may be shown: addresses in it without names and passwords. */
export function shownAddresses(text: string): string {
  return text.includes('@') ? text.replace(CREDENTIALS, '$1…@') : text
}

/** The refused value of an option as it may be shown: it may be an address that was mistyped. */
export function shownOption(text: string): string {
  return shownAddresses(text.replace(MISTYPED, '$1…@'))
}

/**
 * The address of a target such as `/users/ada` at a node. A path of the node's own is kept, as a proxy gives it, and
 * no target leads to another host, which `new URL('//users/ada', base)` would.
 */
export function addressAt(base: string, target: string): string {
  return `${base.replace(/\/+$/, '')}/${target.replace(/^\//, '')}`
}

/**
 * The base of a peer's HTTP address, without a slash at its end, for `http(s)://…`, `ws(s)://…` or
 * `host:port`; undefined if the text is none of these.
 */
export function httpUrl(address: string): string | undefined {
  const found = ADDRESS.exec(address)
  if (found === null || Number(found[3] ?? 0) > MAX_PORT) return undefined
  const [, scheme = 'http', host, port, path = ''] = found
  const secure = scheme === 'https' || scheme === 'wss'
  const authority = port === undefined ? host : `${host}:${port}`
  return `${secure ? 'https' : 'http'}://${authority}${path.replace(/\/+$/, '')}`
}
