import { BlockList, isIP } from 'node:net'

/** A set of IP addresses, given as CIDR blocks. */
export interface AddressList {
  /** False for undefined. */
  has(address: string | undefined): boolean
}

/**
 * Parses CIDR blocks such as `10.0.0.0/8`, or single addresses.
 * @throws RangeError with the invalid one as its message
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
