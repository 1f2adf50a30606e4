import { BlockList, isIP, type LookupFunction } from 'node:net'
import { lookup as resolve } from 'node:dns'

/** A set of IP addresses, given as CIDR blocks. */
export interface AddressList {
  /** True if the IP address lies in one of the blocks; false for an undefined address. */
  has(address: string | undefined): boolean
}

/**
 * Parses CIDR blocks such as `10.0.0.0/8`, or single addresses.
 * @throws RangeError for an invalid block; the message is that block
 */
export function addressList(networks: readonly string[]): AddressList {
  const list = new BlockList()
  for (const network of networks) {
    const [address = '', bits] = network.split('/')
    const version = isIP(address)
    const most = version === 6 ? 128 : 32
    const prefix = bits === undefined ? most : /^\d{1,3}$/.test(bits) ? Number(bits) : -1
    if (version === 0 || prefix < 0 || prefix > most) throw new RangeError(network)
    list.addSubnet(address, prefix, version === 6 ? 'ipv6' : 'ipv4')
  }
  return {
    has: (address) =>
      address !== undefined && list.check(address, isIP(address) === 6 ? 'ipv6' : 'ipv4'),
  }
}

const REFUSED = "the address is outside 'allowedPeerNetworks'"

/** Restricts outgoing calls to CIDR blocks; an empty list allows all. */
export function reachOf(networks: readonly string[]) {
  if (networks.length === 0) return undefined
  const allowed = addressList(networks)
  return {
    assertAllowed: (hostname: string) => assertAllowed(allowed, hostname),
    lookup: confinedLookup(allowed),
  }
}

function assertAllowed(allowed: AddressList, hostname: string): void {
  const host = hostname.replace(/^\[(.*)\]$/, '$1')
  // Host names are checked later, by their resolved address.
  if (isIP(host) !== 0 && !allowed.has(host)) throw new Error(REFUSED)
}

/** Makes a DNS lookup that drops addresses outside the allowed networks, so that a host name can't lead outside. */
function confinedLookup(allowed: AddressList): LookupFunction {
  return (hostname, options, callback) => {
    resolve(hostname, { ...options, all: true }, (error, addresses) => {
      if (error !== null) return callback(error, '')
      const permitted = addresses.filter(({ address }) => allowed.has(address))
      const [first] = permitted
      if (first === undefined) callback(new Error(REFUSED), '')
      else if (options.all === true) callback(null, permitted)
      else callback(null, first.address, first.family)
    })
  }
}
