import { type Entry, sizeOf } from '../../core/entry.ts'
import { type Env, wallMs } from '../../core/env.ts'
import { EVERYTHING, matches } from '../../core/path.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import type { Message } from '../protocol/messages.ts'
import { DurableMap, json } from '../protocol/records.ts'

const DAY_MS = 86_400_000
const DAYS_KEPT = 31

/** Limit on the path patterns with their own traffic counter, per peer and day. The rest count under `**`. */
const MAX_KEYS = 32

/** The label for traffic that carries no entries: pings, acknowledgements, health reports and hashes. */
const LINK_ITSELF = '(link)'
const LARGE_VALUES = '(large values)'

export type TrafficDirection = 'sent' | 'received'

/** The bytes exchanged with a peer, after compression and without the overhead of encryption and network headers. */
export interface PeerTraffic {
  readonly peer: string
  /** The bytes sent and received since midnight UTC, for each replicated path or glob. */
  readonly today: readonly ({ readonly key: string } & Readonly<Record<TrafficDirection, number>>)[]
  /** The bytes sent and received on each of the last 31 days, today first. */
  readonly days: readonly number[]
  /** The bytes per day for each replicated path or glob, today first. */
  readonly keys: readonly { readonly key: string; readonly days: readonly number[] }[]
}

/** One day's traffic with a peer: the bytes sent plus received, for each replicated path or glob. */
type DayTotals = readonly (readonly [key: string, bytes: number])[]

interface Account {
  /** Days since 1970. */
  day: number
  today: ({ readonly key: string } & Record<TrafficDirection, number>)[]
  /** The traffic totals of each earlier day, starting with yesterday. */
  past?: readonly DayTotals[]
}

/** Counts replication traffic in bytes, per peer, replicated path and day. A crash loses any unsaved counts. */
export class Traffic {
  readonly #env: Env
  readonly #accounts: DurableMap<Account>
  readonly #unsaved = new Set<string>()

  constructor(store: Store, env: Env) {
    this.#accounts = new DurableMap(store, RECORD.traffic, json())
    this.#env = env
  }

  load(): Promise<void> {
    return this.#accounts.load()
  }

  /** Saves each peer's byte counts, and forgets the peers without traffic in the last 31 days. */
  async save(): Promise<void> {
    for (const { peer, days } of this.status) {
      if (days.some((bytes) => bytes > 0)) continue
      this.#accounts.delete(peer)
      this.#unsaved.add(peer)
    }
    const changes = [...this.#unsaved].map((peer) => [peer, this.#accounts.get(peer)] as const)
    this.#unsaved.clear()
    if (changes.length > 0) await this.#accounts.write(changes)
  }

  get status(): PeerTraffic[] {
    return [...this.#accounts.keys()].map((peer) => {
      const account = this.#accountOf(peer)
      const today = account.today.map((counts) => ({ ...counts }))
      const totals = totalsOf(account)
      const days = totals.map((day) => day.reduce((sum, [, bytes]) => sum + bytes, 0))
      return { peer, today, days, keys: byKey(totals) }
    })
  }

  /**
   * Creates a callback that counts the bytes of each message sent to or received from a peer. The bytes are attributed
   * to the path patterns in `keys`, in proportion to the size of the message's entries under each pattern.
   */
  counter(peer: string, keys: readonly string[]) {
    return (way: TrafficDirection, bytes: number, message?: Message): void => {
      const account = this.#accountOf(peer)
      this.#unsaved.add(peer)
      const entries = message !== undefined && 'entries' in message ? message.entries : []
      if (entries.length === 0) {
        countsOf(account, message?.kind === 'part' ? LARGE_VALUES : LINK_ITSELF)[way] += bytes
      }
      for (const [key, share] of divide(bytes, entries, keys)) countsOf(account, key)[way] += share
    }
  }

  #accountOf(peer: string): Account {
    const day = Math.floor(wallMs(this.#env) / DAY_MS)
    const account = this.#accounts.get(peer) ?? { day, today: [] }
    for (let passed = Math.min(day - account.day, DAYS_KEPT); passed > 0; passed--) {
      account.past = totalsOf(account).slice(0, DAYS_KEPT - 1)
      account.today = []
    }
    account.day = day
    this.#accounts.set(peer, account)
    return account
  }
}

function totalsOf({ today, past = [] }: Account): DayTotals[] {
  return [today.map(({ key, sent, received }) => [key, sent + received] as const), ...past]
}

function byKey(totals: readonly DayTotals[]): PeerTraffic['keys'] {
  const keys = new Map<string, number[]>()
  for (const [day, counts] of totals.entries()) {
    for (const [key, bytes] of counts) {
      keys.getOrInsertComputed(key, () => Array<number>(totals.length).fill(0))[day] = bytes
    }
  }
  return [...keys].map(([key, days]) => ({ key, days }))
}

function countsOf(account: Account, key: string): Record<TrafficDirection, number> {
  const { today } = account
  const known = today.find((counts) => counts.key === key)
  if (known !== undefined) return known
  if (today.length >= MAX_KEYS && key !== EVERYTHING) return countsOf(account, EVERYTHING)
  today.push({ key, sent: 0, received: 0 })
  return today.at(-1)!
}

/** Splits a frame's `bytes` among the globs in `keys`, by entry size. The integer shares add up to `bytes`. */
function divide(
  bytes: number,
  entries: readonly Entry[],
  keys: readonly string[],
): Map<string, number> {
  const shares = new Map<string, number>()
  let sizeLeft = 0
  for (const entry of entries) {
    const key = keyOf(entry.path, keys)
    shares.set(key, (shares.get(key) ?? 0) + sizeOf(entry))
    sizeLeft += sizeOf(entry)
  }
  let bytesLeft = bytes
  for (const [key, size] of shares) {
    const share = size === sizeLeft ? bytesLeft : Math.round((bytesLeft * size) / sizeLeft)
    shares.set(key, share)
    bytesLeft -= share
    sizeLeft -= size
  }
  return shares
}

/** Returns the glob to which a path's traffic is attributed. Under `**`, `users/1` counts as `users/**`. */
function keyOf(path: string, keys: readonly string[]): string {
  const key = keys.find((one) => matches(one, path))
  if (key !== EVERYTHING) return key ?? LINK_ITSELF
  const slash = path.indexOf('/')
  return slash < 0 ? path : `${path.slice(0, slash)}/**`
}
