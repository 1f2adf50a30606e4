import { SkerryError, skerryError } from '../../core/errors.ts'
import { isGlob } from '../../core/path.ts'
import { joinMembers } from '../../core/json.ts'
import { STEP_CHARACTERS, type Turns } from '../../core/turns.ts'
import type { EntryStore } from '../../store/entry-store.ts'
import type { Decide, Delivered, Delivery, Write } from '../../store/store.ts'
import { BatchError, itemWrites, ofItem } from './batch.ts'
import {
  CLIENT_ID,
  type ClientWrite,
  type DeliveryItem,
  type DeliveryResult,
} from './client-write.ts'
import { CLIENT_ORIGIN } from './version.ts'
import type { Planner, WriteRequest } from './writing.ts'
import { receiptsJson } from './receipts.ts'

/** The total weight of the writes in one call to the store, unless a single write exceeds it. */
const MAX_BATCH_CHARACTERS = 2 * 1024 * 1024

const MAX_STAMP = 2n ** 63n - 1n

/** The store operations for a client's write. */
interface Prepared {
  readonly deliveries: readonly Delivery[]
  /** Returns the write's error, if the store's call of `decide` refused it. */
  readonly failure: () => SkerryError | undefined
}

/** See `State.deliver`. */
export async function deliver(
  store: Pick<EntryStore, 'deliver'>,
  planner: Planner,
  { client, turns }: { client: string; turns: Turns },
  items: readonly DeliveryItem[],
): Promise<DeliveryResult[]> {
  assertClient(client, items.flat())
  const origin = CLIENT_ORIGIN + client
  const results: DeliveryResult[] = []
  let batch: ClientWrite[] = []
  let characters = 0
  const flush = async (): Promise<void> => {
    if (batch.length === 0) return
    results.push(...(await deliverBatch(store, planner, { origin, turns, writes: batch })))
    batch = []
    characters = 0
  }
  for (const item of items) {
    if (turns.isOver) await turns.next()
    if (Array.isArray(item)) {
      await flush()
      results.push(await deliverAtomically(store, planner, { origin, turns, writes: item }))
      continue
    }
    const weight = planner.workOf(requestOf(item))
    // A glob is expanded, and a long patch applied in advance, only after the preceding writes are stored.
    const goesFirst =
      isGlob(item.path) || (item.kind === 'patch' && item.data.length > STEP_CHARACTERS)
    if (goesFirst || characters + weight > MAX_BATCH_CHARACTERS) await flush()
    batch.push(item)
    characters += weight
  }
  await flush()
  return results
}

/** The paths to which a delivery wrote data. */
export function writtenPaths(
  items: readonly DeliveryItem[],
  results: readonly DeliveryResult[],
): string[] {
  const written = items.filter((_item, at) => results[at] === 'written').flat()
  return written.filter(({ kind }) => kind !== 'delete').map(({ path }) => path)
}

/** See `State.receipts`. */
export async function receiptsOf(
  store: EntryStore,
  client: string,
  items: readonly DeliveryItem[],
): Promise<string> {
  const receipts = new Map<string, string>()
  for (const { kind, path } of items.flat()) {
    const entry = kind === 'add' && !receipts.has(path) && (await store.read(path))
    if (entry) receipts.set(path, receiptsJson(entry, CLIENT_ORIGIN + client))
  }
  return joinMembers(receipts)
}

/** Writes of one client that share a call to the store. */
interface Batch {
  readonly origin: string
  readonly turns: Turns
  readonly writes: readonly ClientWrite[]
}

async function deliverBatch(
  store: Pick<EntryStore, 'deliver'>,
  planner: Planner,
  { origin, turns, writes }: Batch,
): Promise<DeliveryResult[]> {
  const prepared: (Prepared | SkerryError)[] = []
  const paths = new Set<string>()
  for (const write of writes) {
    // The stored data is the base only for the first write to a path.
    prepared.push(await prepare(planner, write, paths.has(write.path) ? undefined : turns))
    paths.add(write.path)
  }
  const all = prepared.flatMap((each) => (each instanceof SkerryError ? [] : each.deliveries))
  const outcomes = await store.deliver(origin, all)
  let at = 0
  const results: DeliveryResult[] = []
  for (const [n, each] of prepared.entries()) {
    if (each instanceof SkerryError) {
      results.push(each)
      continue
    }
    const own = outcomes.slice(at, (at += each.deliveries.length))
    results.push(each.failure() ?? resultOf(own, writes[n]!.path))
  }
  return results
}

/** Delivers a client's batch. A decision that throws undoes the whole call to the store. */
async function deliverAtomically(
  store: Pick<EntryStore, 'deliver'>,
  planner: Planner,
  { origin, turns, writes }: Batch,
): Promise<DeliveryResult> {
  const rewriting = planner.rewriting()
  const deliveries: Delivery[][] = []
  for (const [item, write] of writes.entries()) {
    if (turns.isOver) await turns.next()
    try {
      const plan = await planner.planInTurns(requestOf(write), { turns, rewriting })
      deliveries.push(itemWrites(item, plan.writes).map((planned) => deliveryOf(write, planned)))
    } catch (error) {
      return refusalOf(ofItem(item, error))
    }
  }
  try {
    return resultOf(await store.deliver(origin, deliveries.flat()), writes[0]!.path)
  } catch (error) {
    if (error instanceof BatchError) return error
    throw error
  }
}

function deliveryOf({ stamp, place, receipts }: ClientWrite, planned: Write): Delivery {
  return {
    ...planned,
    path: planned.path as string,
    stamp,
    place,
    receipts,
    lost: attempted(planned.decide),
  }
}

function assertClient(client: string, writes: readonly ClientWrite[]): void {
  if (!CLIENT_ID.test(client)) {
    throw skerryError('REQUEST_INVALID', 'a client is named by 32 hex digits')
  }
  let last = 0n
  for (const { stamp } of writes) {
    if (stamp <= last || stamp > MAX_STAMP) {
      throw skerryError('REQUEST_INVALID', 'the stamps of a delivery must grow, within 63 bits')
    }
    last = stamp
  }
}

/** Plans a client's write. An error refuses only this write, and not the rest of the delivery. */
async function prepare(
  planner: Planner,
  write: ClientWrite,
  turns: Turns | undefined,
): Promise<Prepared | SkerryError> {
  let failure: SkerryError | undefined
  const caught = (decide: Decide): Decide => {
    return (seen) => {
      try {
        return decide(seen)
      } catch (error) {
        failure = refusalOf(error)
        return undefined
      }
    }
  }
  try {
    const request = requestOf(write)
    const { writes } = await (turns
      ? planner.planInTurns(request, { turns })
      : planner.plan(request))
    const deliveries = writes.map((planned) => {
      return { ...deliveryOf(write, planned), decide: caught(planned.decide) }
    })
    return { deliveries, failure: () => failure }
  } catch (error) {
    return refusalOf(error)
  }
}

/** Computes the data of a losing write; undefined if the write would have been refused. */
function attempted(decide: Decide): Decide {
  return (seen) => {
    try {
      return decide(seen)
    } catch (error) {
      refusalOf(error)
      return undefined
    }
  }
}

export function requestOf({ kind, path, data, by }: Omit<ClientWrite, 'stamp'>): WriteRequest {
  if (kind === 'delete') return { op: 'delete', path, by }
  if (kind === 'set') return { op: 'set', path, data, by }
  return { op: 'patch', path, data, by, form: kind === 'add' ? kind : 'merge-patch' }
}

function refusalOf(error: unknown): SkerryError {
  if (error instanceof SkerryError) return error
  throw error
}

function resultOf(outcomes: readonly Delivered[], path: string): DeliveryResult {
  const found = (outcome: Delivered['outcome']): boolean =>
    outcomes.some((delivered) => delivered.outcome === outcome)
  if (found('ahead')) return skerryError('STAMP_AHEAD', path)
  if (found('passed')) return skerryError('STAMP_PASSED', path)
  if (found('written') || outcomes.length === 0) return 'written'
  return found('known') ? 'known' : 'overruled'
}
