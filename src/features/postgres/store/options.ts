import { skerryError } from '../../../core/errors.ts'
import { parseAddress } from '../address.ts'
import { TIMEOUT_MS } from '../database.ts'

export const STORE_NAME = /^[A-Za-z0-9_.:-]{1,200}$/
export const STORE_NAME_RULE = '1 to 200 of A-Z a-z 0-9 _ . : -'

/** A statement may wait a whole lease for the lock of a silent server, and then needs time of its own. */
const TIMEOUT_MARGIN_MS = 2000

/** The options of a store on PostgreSQL. */
export interface PostgresStoreOptions {
  /** The name of the store. Servers with the same name are one node. Default `default`. */
  readonly name?: string | undefined
  /** The directory of this server's copy. Default: a temporary one, which is filled at each start. */
  readonly data?: string | undefined
  /** True lets a restored backup in `data` replace the store that it was taken from. Default false. */
  readonly replace?: boolean | undefined
  /** How long a silent server keeps the links, or holds up the commits of others. Default 3,000 ms. */
  readonly leaseMs?: number | undefined
  /**
   * The longest wait for a connection or a statement. It must exceed `leaseMs`. Default: 2,000 ms more, at least 5,000.
   */
  readonly timeoutMs?: number | undefined
  /** The length of the log of commits. A server that falls further behind copies the store anew. Default 256 MiB. */
  readonly logBytes?: number | undefined
}

export type StoreSettings = ReturnType<typeof resolveSettings>

/** @throws SKERRY_OPTION_INVALID, SKERRY_OPTION_UNKNOWN */
export function resolveSettings(url: string, options: PostgresStoreOptions) {
  const { name = 'default', data, replace = false, ...limits } = options
  const { leaseMs = 3000, logBytes = 256 * 1024 * 1024, ...others } = limits
  const { timeoutMs = Math.max(TIMEOUT_MS, leaseMs + TIMEOUT_MARGIN_MS), ...rest } = others
  const [unknown] = Object.keys(rest)
  if (unknown !== undefined) throw skerryError('OPTION_UNKNOWN', unknown)
  parseAddress(url, 'postgres')
  if (!STORE_NAME.test(name))
    throw skerryError('OPTION_INVALID', 'name', name, `use ${STORE_NAME_RULE}`)
  if (typeof replace !== 'boolean')
    throw skerryError('OPTION_INVALID', 'replace', replace, 'give true or false')
  for (const [option, value] of Object.entries({ leaseMs, timeoutMs, logBytes })) {
    if (!Number.isSafeInteger(value) || value <= 0)
      throw skerryError('OPTION_INVALID', option, value, 'give a whole number above 0')
  }
  if (timeoutMs <= leaseMs)
    throw skerryError('OPTION_INVALID', 'timeoutMs', timeoutMs, "make it longer than 'leaseMs'")
  return { url, name, data, replace, leaseMs, timeoutMs, logBytes }
}
