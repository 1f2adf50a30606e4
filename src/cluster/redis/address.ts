import { skerryError } from '../../core/errors.ts'

const SEVERAL = /^(rediss?)\+(sentinel|cluster):\/\/([^/?]*@)?([^/?]+)(.*)$/
const SENTINEL_REST = /^\/([\w.-]+)(\/\d+)?(\?sentinel-auth)?$/

interface SeveralNodes {
  /** The URL of the first Redis server listed in a Sentinel or Cluster address, with credentials and database. */
  readonly url: string
  readonly cluster?: readonly string[]
  readonly sentinel?: { name: string; nodes: readonly string[]; password?: string }
}

/**
 * Parses `redis+sentinel://a:26379,b:26379/master[/database]` or `redis+cluster://a:6379,b:6379`.
 * @returns undefined for any other kind of address
 * @throws SKERRY_OPTION_INVALID
 */
export function severalNodesIn(address: string): SeveralNodes | undefined {
  const [, scheme, kind, credentials = '', hosts, rest = ''] = SEVERAL.exec(address) ?? []
  if (hosts === undefined) return undefined
  const nodes = hosts.split(',')
  const url = `${scheme}://${credentials}${nodes[0]}`
  const [, name, database = '', authenticates] = SENTINEL_REST.exec(rest) ?? []
  if (URL.canParse(url) && nodes.every((node) => /.:\d+$/.test(node))) {
    if (kind === 'cluster' && /^\/?$/.test(rest)) return { url, cluster: nodes }
    if (kind === 'sentinel' && name !== undefined) {
      const password = decodeCredential(new URL(url).password, address)
      return { url: url + database, sentinel: { name, nodes, ...(authenticates && { password }) } }
    }
  }
  const master = kind === 'sentinel' ? '/master[/database]' : ''
  const why = `give ${scheme}+${kind}://[user:password@]host:port,host:port${master}`
  throw skerryError('OPTION_INVALID', 'url', withoutPassword(address), why)
}

/**
 * Decodes the percent-encoded user name or password of a Redis address.
 * @throws SKERRY_OPTION_INVALID if the encoding is malformed
 */
export function decodeCredential(text: string, address: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    const why = 'write a % in the user name or password as %25'
    throw skerryError('OPTION_INVALID', 'url', withoutPassword(address), why)
  }
}

export function withoutPassword(address: string): string {
  return address
    .replace(/(?<=[?&]\w*password=)[^&]*/g, '…')
    .replace(/(\/\/[^:@/]*)?:(?!\/\/).*@/, '$1:…@')
}
