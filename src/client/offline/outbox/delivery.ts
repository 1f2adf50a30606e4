import type { Hello } from '../../../core/protocol/greeting.ts'
import { bytesIn, type PendingWrite } from '../../writes.ts'
import { byTimestamp, partsOf, withoutBase } from '../parts.ts'
import type { Platform } from '../../platform.ts'
import { isCall } from './guesses.ts'
import type { Outgoing } from './outbox-store.ts'
import { writeJson } from '../node-requests.ts'
import { type LockedTask, withLock } from '../tabs.ts'

/** The maximum number of writes in one message to the node. A larger atomic batch gets a message of its own. */
const MAX_DELIVERED = 100

/** The same for the message after one that the node has stopped. If it refuses call after call, each is sent in vain. */
const MAX_DELIVERED_AFTER_STOP = 16

/** Size limit of one message of offline writes. Small messages lose little progress if a slow connection drops. */
const MAX_DELIVERY_BYTES = 128 * 1024

/** A longer write is sent without its base, which must not take it over the node's limit. */
const MAX_CHARACTERS_WITH_BASE = 4 * 1024 * 1024

export interface Delivery {
  readonly client: string
  readonly writes: PendingWrite[]
  readonly texts: string[]
}

/**
 * Splits the pending writes into messages for the server. Each write names the timestamp of the write queued before it,
 * so that the server can tell whether it has missed one.
 * @param isCaughtUp true if the outbox has been empty on this connection, and no delivery has failed since
 */
export function* deliveriesOf(
  { client: own, writes, refused, retried }: Outgoing,
  { principal, seals }: Partial<Pick<Hello, 'principal' | 'seals'>> = {},
  hasStopped = false,
  isCaughtUp = false,
): Generator<Delivery> {
  const held = new Set(refused.map(({ write }) => write))
  const previous = new Map<string, bigint>()
  const setPaths = new Set<string>()
  let most = hasStopped ? MAX_DELIVERED_AFTER_STOP : MAX_DELIVERED
  let delivery: Delivery | undefined
  let [bytes, count] = [0, 0]
  for (const write of [...held, ...writes].sort(byTimestamp)) {
    const { client = own, outbox = own } = write
    const after = previous.get(outbox) ?? 0n
    previous.set(outbox, write.stamp)
    const parts = partsOf(write)
    // An entry that the node lacks or hides may still need its delete: if only the author sees it, or if an earlier
    // write is refused now and creates it later.
    const isOfOther = write.author !== undefined && write.author !== principal
    const deletes = parts.filter(({ kind }) => kind === 'delete')
    const ifExists =
      deletes.length > 0 && !isOfOther && !deletes.some(({ path }) => setPaths.has(path))
    for (const { kind, path } of parts) {
      if (kind === 'set') setPaths.add(path)
      else if (kind === 'delete') setPaths.delete(path)
    }
    if (held.has(write)) continue
    const inOrder = client !== outbox && !!write.setBack && !retried.has(write.stamp)
    const sentAt = seals && isCall(write) ? (write.sentAt ?? []) : undefined
    const immediate = isCaughtUp && client === own && !retried.has(write.stamp)
    const position = { outbox, after, inOrder, immediate, sentAt }
    let text = writeJson(write, position, ifExists)
    if (write.base && text.length > MAX_CHARACTERS_WITH_BASE)
      text = writeJson(withoutBase(write), position, ifExists)
    const size = [bytesIn(text), parts.length] as const
    bytes += size[0]
    count += size[1]
    const isFull = count > most || bytes > MAX_DELIVERY_BYTES
    if (delivery?.client !== client || isFull) {
      if (delivery !== undefined) {
        yield delivery
        most = MAX_DELIVERED
      }
      delivery = { client, writes: [], texts: [] }
      ;[bytes, count] = size
    }
    delivery.writes.push(write)
    delivery.texts.push(text)
  }
  if (delivery !== undefined) yield delivery
}

/**
 * The time that a browser tab waits for its turn to send queued writes. After that it sends them anyway, since nodes
 * ignore duplicates.
 */
const LOCK_TIMEOUT_MS = 10_000

/** Runs a task under a lock shared by all browser tabs. Without the Web Locks API, runs the task unlocked. */
export function exclusively(platform: Platform, name: string, run: LockedTask): Promise<void> {
  const controller = new AbortController()
  const cancel = platform.after(LOCK_TIMEOUT_MS, () => controller.abort())
  return withLock(platform, name, controller.signal, (isLost) => {
    cancel()
    return run(isLost)
  })
}
