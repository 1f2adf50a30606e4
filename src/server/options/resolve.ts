import { skerryError } from '../../core/errors.ts'
import { covers, EVERYTHING } from '../../core/path.ts'
import type { Filter, Filters } from '../../state/rules/filters.ts'
import type { HistoryCounts } from '../../state/rules/history-retention.ts'
import { OPENS_READ } from '../../state/rules/rule.ts'
import { withoutBrackets } from './addresses.ts'
import { evictionAges } from './evict.ts'
import { type KeyOptions, nativeKeys, pulledKeys, type ResolvedKey, resolveKeys } from './keys.ts'
import {
  assertOneStorage,
  type Checked,
  checkOptions,
  type Completed,
  type Given,
  nestOptions,
  type Table,
} from './option.ts'
import type { coreOptions } from './table.ts'

/** The definitions of all node options, by name. Features add their options to this interface. */
export interface OptionTable extends Readonly<typeof coreOptions> {}

/** The options of a node; `docs/reference/options.md` lists them. */
export interface ServerOptions extends Omit<Checked<OptionTable>, 'keys' | 'leader'> {
  /** Paths and globs to share with other nodes. Default: `**`, everything. */
  readonly keys?: readonly (string | KeyOptions)[]
  /**
   * Node to follow: `http(s)://host:port`, `ws(s)://host:port` or `host:port`. Default, or `''`: none, so this node
   * leads.
   */
  readonly leader?: string
}

/** The options of a node as users give them, each under its own name or the name of its command-line flag. */
export interface ServerConfig extends Given<OptionTable> {}

/** All options of a node, with defaults filled in. Each is validated alone, not yet against the others. */
export interface AllOptions extends Completed<OptionTable> {
  readonly keys: readonly KeyOptions[]
  /** The addresses that this node advertises to other nodes. */
  readonly advertised: readonly (string | undefined)[]
  /** True if callers are identified by tokens. */
  readonly authenticates: boolean
  /** Files and directories of features that must never be served, such as a token file. */
  readonly privatePaths: readonly (string | undefined)[]
}

/** The final options of a node: validated against each other, with derived values filled in. */
export interface ResolvedOptions extends Omit<AllOptions, 'data' | 'keys' | 'leader'> {
  /** The data directory; undefined if the data is in memory or in `store`. */
  readonly data: string | undefined
  /** The paths and globs that the node's store replicates with other nodes. */
  readonly keys: readonly string[]
  readonly allKeys: readonly ResolvedKey[]
  readonly leader: string | undefined
  /** The option `history` as it was given, without what the node keeps for its own needs. */
  readonly askedHistory: HistoryCounts
  /** The ages of the option `evict`, by glob. */
  readonly evictAfterMs: ReadonlyMap<string, number>
}

/**
 * Checks each option and fills in the defaults.
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID, SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED
 */
export function completeOptions(table: Table, options: ServerConfig): AllOptions {
  const given = nestOptions(table, checkOptions(table, withoutEmptyLeader(options)))
  assertOneStorage(table, given)
  const values = Object.entries(table).map(([name, row]) => [name, given[name] ?? row.default])
  const all = Object.fromEntries(values) as Completed<OptionTable>
  return {
    ...all,
    keys: keysOf(all),
    advertised: [all.advertise],
    privatePaths: [],
    authenticates: false,
  }
}

/** In pivot, an empty address means that the node leads. Flags give a list, so `--leader ''` is still refused. */
function withoutEmptyLeader(options: ServerConfig): ServerConfig {
  const isEmpty = (options as ServerOptions | undefined)?.leader === ''
  return isEmpty ? { ...options, leader: undefined } : options
}

/**
 * Validates the options against each other, and derives combined ones.
 * @throws SKERRY_OPTION_INVALID
 */
export function combineOptions(options: AllOptions): ResolvedOptions {
  const { tls, tlsClientCa: ca } = options
  const host = withoutBrackets(options.host)
  const [leader, ...otherLeaders] = options.leader ?? []
  const allKeys = resolveKeys(options.keys, leader)
  return Object.freeze({
    ...options,
    host,
    data: options.memory || options.store ? options.store?.directory : options.data,
    keys: Object.freeze(nativeKeys(allKeys)),
    allKeys,
    leader,
    otherLeaders: [...otherLeaders, ...options.otherLeaders],
    tls: tls && ca !== undefined ? { ...tls, ca, requestClientCertificate: true } : tls,
    filters: filtersOf(options),
    history: historyOf(allKeys, options),
    askedHistory: options.history,
    evictAfterMs: evictionAges(options.evict, allKeys),
  })
}

/** Collects the paths and globs to replicate from the options. If no option names any, all paths replicate. */
function keysOf(options: Completed<OptionTable>): readonly KeyOptions[] {
  const { keys, localKey, keyLeader, pullKey, pushKey } = options
  if (!keys && !localKey && !keyLeader && !pullKey && !pushKey) return [{ path: EVERYTHING }]
  const special: KeyOptions[] = [
    ...(localKey ?? []).map((path) => ({ path, local: true })),
    ...Object.entries(keyLeader ?? {}).map(([path, clusterUrl]) => ({ path, clusterUrl })),
    ...(pullKey ?? []).map((path) => ({ path, direction: 'pull' as const })),
    ...(pushKey ?? []).map((path) => ({ path, direction: 'push' as const })),
  ]
  const isRepeated = (key: KeyOptions) =>
    Object.keys(key).length === 1 && special.some(({ path }) => path === key.path)
  return [...(keys ?? []).filter((key) => !isRepeated(key)), ...special]
}

function filtersOf({ filters, open, openRead }: AllOptions): Filters {
  const all: Record<string, Filter> = { ...filters }
  for (const path of openRead) all[path] = Object.assign({ [OPENS_READ]: true }, all[path])
  for (const path of open) all[path] = { open: true, ...all[path] }
  return Object.freeze(all)
}

/**
 * Returns how many old versions to keep for each path or glob. Paths that only receive the leader's changes keep one by
 * default, so that local data can be recovered after the leader has overwritten it.
 */
function historyOf(keys: readonly ResolvedKey[], { history }: AllOptions): HistoryCounts {
  const named = Object.keys(history)
  for (const pattern of named) {
    const key = keys.find((one) => one.store !== undefined && covers(one.path, pattern))
    if (key === undefined) continue
    const why = `'${key.path}' has a store of its own, of which no history is kept; leave it out`
    throw skerryError('OPTION_INVALID', 'history', pattern, why)
  }
  const unnamed = pulledKeys(keys).filter((key) => !named.some((pattern) => covers(pattern, key)))
  return Object.freeze({ ...Object.fromEntries(unnamed.map((key) => [key, 1])), ...history })
}
