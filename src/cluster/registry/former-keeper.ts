// Reads the directory of a keeper, one of several nodes that replicated a registry. It has the rows of an embedded
// registry, and one more with its position in the replicated log. A keeper can't tell by itself whether it had fallen
// behind. So the one whose rows are used leaves a marker in the registry, with which the others compare their own.

import type { Env } from '../../core/env.ts'
import type { Store } from '../../store/store.ts'
import type { Member } from '../member.ts'
import {
  digestContents,
  EmbeddedRegistry,
  keysPath,
  raiseEpoch,
  readTable,
  TABLE,
} from './embedded.ts'
import type { Registry } from './registry.ts'

const KEEPER = 'cluster/keeper'
const MARKER = 'keeper '

interface KeeperRow {
  readonly position: { readonly term: number; readonly index: number }
  /** True if the disk was new or restored, and had not caught up. */
  readonly mayHaveForgotten?: boolean
  /** True if the disk had lost rows, and waited for a snapshot. */
  readonly hasHoles?: boolean
}

/** How far a keeper had come, and a digest of what it had then. */
interface Progress {
  readonly term: number
  readonly index: number
  readonly version: number
  readonly digest: string
}

/** Rejects to keep a keeper's store as it is. It gets the members that the store lists. */
export type ConversionCheck = (members: readonly Member[]) => Promise<void>

/** Turns the store of a keeper into that of an embedded registry, in one write. Leaves any other store as it is. */
export async function convertKeeper(
  store: Store,
  env: Env,
  check?: ConversionCheck,
): Promise<void> {
  const keeper = await readKeeperRow(store)
  if (keeper === undefined) return
  const rows = new Map<string, string | null>([[KEEPER, null]])
  const table = await readTable(store)
  if (table !== undefined) {
    await check?.(await readMembers(store, env, table.slots))
    const isRewound = Boolean(table.isRewound || keeper.mayHaveForgotten || keeper.hasHoles)
    // The other keepers may have granted epochs that this one has not heard of.
    rows.set(TABLE, JSON.stringify({ ...table, epoch: raiseEpoch(table, env), isRewound }))
    const digest = await digestContents(store, env, table.slots)
    const progress: Progress = { ...keeper.position, version: table.version, digest }
    const path = keysPath(table.slots)
    const markers = JSON.parse((await store.newest(path))?.data ?? '[]') as string[]
    const others = markers.filter((marker) => !marker.startsWith(MARKER))
    rows.set(path, JSON.stringify([...others, MARKER + JSON.stringify(progress)]))
  }
  await store.write([...rows].map(([path, text]) => ({ path, decide: () => text })))
}

/** True if this is the store of a keeper, and has changes that the registry, made from another one's, lacks. */
export async function isKeeperAhead(store: Store, registry: Registry, env: Env): Promise<boolean> {
  const keeper = await readKeeperRow(store)
  const table = await readTable(store)
  if (keeper === undefined || table === undefined) return false
  const markers = (await registry.keysIn([table.slots])).get(table.slots)
  const marker = markers?.find((text) => text.startsWith(MARKER))
  if (marker === undefined) return false
  const used = JSON.parse(marker.slice(MARKER.length)) as Progress
  const { term, index } = keeper.position
  const isFurther = term > used.term || (term === used.term && index > used.index)
  // A keeper that has hosted the registry alone has changed its table, but not its position.
  if (!isFurther || table.version < used.version) return false
  // Each stop of a keeper takes the others further, even if no job has saved anything since.
  return (await digestContents(store, env, table.slots)) !== used.digest
}

async function readMembers(store: Store, env: Env, slots: number): Promise<readonly Member[]> {
  const registry = new EmbeddedRegistry(env, { openStore: async () => store })
  await registry.open(slots)
  return (await registry.read()).members
}

async function readKeeperRow(store: Store): Promise<KeeperRow | undefined> {
  const text = (await store.newest(KEEPER))?.data
  return text ? (JSON.parse(text) as KeeperRow) : undefined
}
