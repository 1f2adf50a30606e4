import { BlockList, isIP } from 'node:net'
import { skerryError } from '../../core/errors.ts'

const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8, 'ipv4')
loopback.addAddress('::1', 'ipv6')

/** True for a loopback name or address. */
export function isLoopback(host: string): boolean {
  const version = isIP(host)
  if (version === 0) return host === 'localhost'
  return loopback.check(host, version === 6 ? 'ipv6' : 'ipv4')
}

/** True if a host, with or without a port, can only be this machine. */
export function isLocalHost(host: string): boolean {
  const name = nameOf(host.toLowerCase())
  return isLoopback(host) || isLoopback(name) || name.endsWith('.localhost')
}

/** The size of the cache of accepted Host headers. */
const MAX_REMEMBERED = 64

/**
 * Checks the `Host` header, to prevent DNS rebinding. In that attack, a web page points its own host name at this
 * node's address, so that the browser lets the page read and write here.
 */
export class HostPolicy {
  readonly #allowed: ReadonlySet<string>
  readonly #anyName: boolean
  readonly #isLocal: boolean
  readonly #remembered = new Set<string>()

  /**
   * Sets the host names accepted in a request's `Host` header.
   * @param host the listening address. If it is not loopback and `allowed` is empty, every name is accepted.
   * @param allowed accepted names besides the loopback names, without a port; `*` allows all
   * @param own further names of the node, such as the advertised one
   */
  constructor(host: string, allowed: readonly string[], own: readonly string[] = []) {
    this.#isLocal = isLoopback(host)
    this.#anyName = (!this.#isLocal && allowed.length === 0) || allowed.includes('*')
    const names = this.#isLocal ? allowed : [...allowed, ...own, host]
    this.#allowed = new Set(names.map((name) => name.toLowerCase().replace(/\.$/, '')))
  }

  /**
   * Checks that a request's `Host` header names a permitted host.
   * @throws SKERRY_HOST_REFUSED
   */
  assertPermitted(host: string | undefined): void {
    if (this.#anyName || host === undefined || this.#remembered.has(host)) return
    const name = nameOf(host.toLowerCase())
    if (!this.#isPermitted(name)) throw skerryError('HOST_REFUSED', host)
    if (this.#remembered.size < MAX_REMEMBERED) this.#remembered.add(host)
  }

  #isPermitted(name: string): boolean {
    if (isLoopback(name) || name.endsWith('.localhost') || this.#allowed.has(name)) return true
    // Health checks and nodes call by IP address, which DNS rebinding can't exploit.
    return !this.#isLocal && isIP(name) !== 0
  }
}

/** `localhost:8800` → `localhost`, `[::1]:8800` → `::1`; a trailing dot is dropped. */
function nameOf(host: string): string {
  return host
    .replace(/:\d*$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/\.$/, '')
}
