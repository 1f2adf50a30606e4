// The web proxy of a company, as `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` name it. Like Node itself, Skerry uses it
// only on request, and then for the whole process.
import { Agent } from 'node:http'
import { BlockList, isIP } from 'node:net'
import { getProxyForUrl } from 'proxy-from-env'
import { skerryError } from '../core/errors.ts'

const FLAG = '--use-env-proxy'

/** The time in which a proxy must open a tunnel. Idle connections to it are closed after the same time. */
const TUNNEL_TIMEOUT_MS = 10_000

const LOOPBACK = /^(localhost|.+\.localhost|127(\.\d+){3}|\[::1\])$/

/**
 * Matches credentials with a character that ends a URL's host. A part of them would be mistaken for the proxy's
 * address.
 */
const UNENCODED_CREDENTIALS = /:\/\/.*[#/?\\].*@/

/** The connection pools, by kind and address of the proxy. */
const agents = new Map<string, Promise<Agent>>()

export function useEnvProxy(): void {
  process.env['NODE_USE_ENV_PROXY'] = '1'
}

/**
 * Returns the agent for an HTTP or WebSocket address; undefined if the connection is direct.
 * Rejects with SKERRY_OPTION_INVALID if the proxy's address is not a valid HTTP one.
 */
export function proxyAgent(url: URL): Promise<Agent> | undefined {
  const proxy = isProxyEnabled() ? proxyFor(url) : undefined
  if (proxy === undefined) return undefined
  // Many proxies open tunnels only to port 443, so plain HTTP asks for none.
  const isTunnel = url.protocol !== 'http:'
  const name = `${isTunnel} ${proxy}`
  return agents.getOrInsertComputed(name, () => createAgent(proxy, isTunnel))
}

/** Returns a remark for the message of a failed connection, with a blank before it. Empty if no proxy is set for it. */
export function proxyRemark(url: URL): string {
  const proxy = proxyFor(url)
  if (proxy === undefined) return ''
  // The address may hold a password.
  if (isProxyEnabled())
    return ` (through the proxy ${parseProxy(proxy)?.host ?? 'of the environment'})`
  return ` (the environment names a proxy, which is used only with ${FLAG} or NODE_USE_ENV_PROXY=1)`
}

/** Returns the host of the proxy that carries requests to an address; undefined if they are direct. */
export function proxyHost(url: URL): string | undefined {
  const proxy = isProxyEnabled() ? proxyFor(url) : undefined
  return proxy && parseProxy(proxy)?.host
}

/** If true, newer versions of Node send `fetch` and their global agents through the proxy too, even for loopback. */
export function isProxyEnabled(): boolean {
  const { NODE_USE_ENV_PROXY, NODE_OPTIONS = '' } = process.env
  const nodeFlags = [...process.execArgv, ...NODE_OPTIONS.split(' ')]
  return NODE_USE_ENV_PROXY === '1' || nodeFlags.includes(FLAG)
}

function proxyFor({ protocol, host, hostname }: URL): string | undefined {
  // For a proxy, loopback would mean its own machine.
  if (LOOPBACK.test(hostname)) return undefined
  const proxy = getProxyForUrl(`${protocol.replace('ws', 'http')}//${host}`)
  if (proxy === '' || isExemptAddress(hostname)) return undefined
  // The library completes `proxy:8080` with the scheme of the target, whereas curl assumes HTTP.
  return Object.values(process.env).includes(proxy) ? proxy : proxy.replace(/^https:/, 'http:')
}

/**
 * True if `NO_PROXY` has an IP address in a form that Node accepts, but the library does not: bare IPv6, or a range.
 */
function isExemptAddress(hostname: string): boolean {
  const address = hostname.replace(/^\[|\]$/g, '')
  const version = isIP(address)
  if (version === 0) return false
  const family = version === 4 ? 'ipv4' : 'ipv6'
  const exempt = new BlockList()
  const listed = process.env['no_proxy'] || process.env['NO_PROXY'] || ''
  for (const item of listed.replace(/ *- */g, '-').split(/[,\s]/)) {
    const [first = '', last = first] = item.split('-')
    if (isIP(first) !== version || isIP(last) !== version) continue
    try {
      exempt.addRange(first, last, family)
    } catch {
      // A range that ends before it starts is empty, as in Node.
    }
  }
  return exempt.check(address, family)
}

function parseProxy(proxy: string): URL | null {
  return UNENCODED_CREDENTIALS.test(proxy) ? null : URL.parse(proxy)
}

async function createAgent(proxy: string, isTunnel: boolean): Promise<Agent> {
  const refused = (why: string) =>
    skerryError('OPTION_INVALID', 'HTTPS_PROXY, HTTP_PROXY or ALL_PROXY', '…', why)
  if (UNENCODED_CREDENTIALS.test(proxy))
    throw refused('in its user name and password, write # as %23, / as %2F, ? as %3F and \\ as %5C')
  const url = parseProxy(proxy)
  if (url === null || !/^https?:$/.test(url.protocol))
    throw refused('a proxy must have an http:// or https:// address')
  try {
    // The agents decode these only once they have opened a socket, and would leave that open.
    decodeURIComponent(`${url.username}:${url.password}`)
  } catch {
    throw refused('write a % in its user name or password as %25')
  }
  const options = { keepAlive: true, timeout: TUNNEL_TIMEOUT_MS }
  if (!isTunnel) return new Agent({ ...options, proxyEnv: { HTTP_PROXY: url.href } })
  // Node's own agent opens no tunnel for `ws:`.
  return new (await import('https-proxy-agent')).HttpsProxyAgent(proxy, options)
}
