import { hostname, networkInterfaces } from 'node:os'
import { isLoopback } from '../access/host.ts'
import { hostAndPort, isWildcard } from '../http/address.ts'

/** Names and addresses of a node, from its configuration and its machine. */
export interface NamesOptions {
  /** The listening address. */
  readonly host: string
  /** The addresses by which other nodes know this one: `host:port`, optionally with a scheme. */
  readonly advertised: readonly (string | undefined)[]
  /** Host names that match on any port, such as a proxy's. */
  readonly allowedHosts: readonly string[]
}

/**
 * Recognises this node's own addresses, to verify that a signed request was meant for it. The `Host` header can't prove
 * that, because an attacker who relays the request can forge it.
 */
export class OwnNames {
  readonly #options: NamesOptions
  #port: number | undefined

  constructor(options: NamesOptions) {
    this.#options = options
  }

  /** Records the bound port. */
  listening(port: number): void {
    this.#port = port
  }

  /**
   * True if the address names this node.
   * @param address the destination of a request, with its port
   */
  has(address: string): boolean {
    const { advertised, allowedHosts } = this.#options
    const at = splitAddress(address)
    if (allowedHosts.some((name) => name !== '*' && name.toLowerCase() === at.host)) return true
    if (advertised.some((own) => own !== undefined && isSame(splitAddress(own), at))) return true
    return at.port === this.#port && this.#listensOn(at.host)
  }

  #listensOn(name: string): boolean {
    const { host } = this.#options
    if (name === host.toLowerCase()) return true
    if (isLoopback(name)) return isLoopback(host) || isWildcard(host)
    if (!isWildcard(host)) return false
    const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? [])
    return name === hostname().toLowerCase() || addresses.some(({ address }) => address === name)
  }
}

interface Address {
  readonly host: string
  readonly port: number
}

function isSame(a: Address, b: Address): boolean {
  return a.host === b.host && a.port === b.port
}

/** Extracts the lower-case host and the port of an address: `https://Example:8800/path` → `example`, 8800. */
function splitAddress(address: string): Address {
  const [, scheme = 'http', host = '', port] =
    /^(?:(\w+):\/\/)?(\[[^\]]*\]|[^:/]*)(?::(\d+))?/.exec(address) ?? []
  const usual = scheme === 'https' || scheme === 'wss' ? 443 : 80
  return {
    host: host.replace(/^\[(.*)\]$/, '$1').toLowerCase(),
    port: port === undefined ? usual : Number(port),
  }
}

/** Extracts the host names from addresses, and adds this machine's name. */
export function namesIn(addresses: readonly (string | undefined)[]): string[] {
  const given = addresses.filter((address) => address !== undefined)
  return [...given.map((address) => splitAddress(address).host), hostname()]
}

/** The `host:port` of a URL, in the form that signatures cover. */
export function calledAddress(url: string): string {
  const { host, port } = splitAddress(url)
  return hostAndPort(host, port)
}
