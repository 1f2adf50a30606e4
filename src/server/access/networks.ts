import { lookup as resolve } from 'node:dns'
import { isIP, type LookupFunction } from 'node:net'
import { addressList, type AddressList } from './addresses.ts'

const REFUSED = "the address is outside 'allowedPeerNetworks'"

/** Decides which addresses may be called. */
export type Reach = NonNullable<ReturnType<typeof reachOf>>

/** Confines calls to networks. @param networks as CIDR blocks; none: everything may be called */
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
  // A name is judged by what it resolves to, when the connection is made.
  if (isIP(host) !== 0 && !allowed.has(host)) throw new Error(REFUSED)
}

/** Resolves names to addresses that may be called only, so that no name leads elsewhere later. */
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
