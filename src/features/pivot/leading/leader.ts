import type { CancelTimer, Env } from '../../../core/env.ts'
import { timestampOf } from '../../../core/entry.ts'
import { matches } from '../../../core/path.ts'
import type { Change, Store } from '../../../store/store.ts'
import { nodeAddress, peerName } from '../protocol/address.ts'
import type { Caller, HttpClient } from '../protocol/http.ts'
import { activityOf, collectFrom } from '../protocol/collect.ts'
import { Holds } from './holds.ts'
import type { PivotKey } from '../protocol/keys.ts'
import { type NodeHealth, type NodePeerOptions, NodePeer, UNKNOWN } from './nodes.ts'
import type { PivotPeers } from '../protocol/peers.ts'
import type { Receipts } from '../protocol/receipts.ts'
import type { Registrars } from './registrars.ts'

/** Limit on the followers that a leader notifies of changes; further ones are only counted. */
export const MAX_NODES = 1024

/**
 * Limit on the Go followers at one IP address whose unsent writes the leader fetches before it answers a pull from that
 * address.
 */
const MAX_COLLECTED_NODES = 8

interface PeerChanges {
  readonly entries: number
  readonly stamp: bigint
}

export interface LeaderOptions {
  readonly env: Env
  readonly http: HttpClient
  readonly keys: readonly PivotKey[]
  readonly peers: PivotPeers
  readonly receipts: Receipts
  /** The path pattern and the store of the entries in which followers register their addresses. */
  readonly nodesKey: { readonly path: string; readonly store: Store } | undefined
  /** Restricts each registered follower to the write permissions of whoever registered it. Default: no restriction. */
  readonly registrars?: Registrars | undefined
  /**
   * Statically configured followers, as `host:port`. This node notifies them of changes to all replicated paths,
   * including paths for which it is not the leader.
   */
  readonly extraNodes: readonly string[]
  /** This node's own address, if known, so that it does not notify itself. */
  readonly own: () => string | undefined
  readonly checkIntervalMs: number
  /** Advances the last-modified time that this leader reports for `key`, so that followers pull `key` again. */
  readonly bumpLastEntry: (key: PivotKey, above?: bigint) => void
  /** Returns the time of the last change under a replicated path or glob, as reported to followers written in Go. */
  readonly lastEntry: (key: PivotKey) => Promise<bigint>
  readonly changed: () => void
}

/** The leader's side of the pivot HTTP protocol: tracks followers, checks their health and notifies them of changes. */
export class Leader {
  readonly #options: LeaderOptions
  readonly #ledKeys: readonly PivotKey[]
  readonly #holds: Holds
  readonly #nodes = new Map<string, NodePeer>()
  readonly #registered = new Map<string, string>()
  /**
   * The addresses of registered followers that this leader lists in its status but never contacts. The users who
   * registered them have no permission to write any replicated path.
   */
  #barred: readonly string[] = []
  #ignored = 0
  #cancel: CancelTimer = () => undefined
  #isStarted = false
  #stopped = false

  constructor(options: LeaderOptions) {
    this.#options = options
    this.#ledKeys = options.keys.filter(({ leader }) => leader === undefined)
    this.#holds = new Holds(options.env, (key) => this.notifyAll(key))
  }

  /** Loads the registered followers and starts their health checks. */
  async start(): Promise<void> {
    const { nodesKey } = this.#options
    const listing = await nodesKey?.store.list(nodesKey.path)
    for (const { path, data } of listing?.entries ?? []) {
      const address = nodeAddress(data!)
      if (address !== undefined) this.#registered.set(path, address)
    }
    await this.#options.registrars?.load([...this.#registered.keys()])
    this.#reconcileNodes()
    this.#isStarted = true
    this.#schedule()
  }

  /** Notifies followers of the paths changed by a commit. Also applies any follower registrations in the commit. */
  follow(store: Store, changes: readonly Change[]): void {
    const { nodesKey, keys } = this.#options
    const counts = new Map<PivotKey, Map<string, PeerChanges>>()
    let moved = false
    for (const change of changes) {
      const { before, after, entry, from } = change
      if (before === after) continue
      if (nodesKey?.store === store && matches(nodesKey.path, entry.path)) {
        moved = this.#register(change) || moved
      }
      const key = keys.find((own) => own.store === store && matches(own.path, entry.path))
      if (key === undefined) continue
      const byPeer = counts.get(key) ?? new Map<string, PeerChanges>()
      const { entries, stamp } = byPeer.get(from) ?? { entries: 0, stamp: 0n }
      const newest = timestampOf(entry) > stamp ? timestampOf(entry) : stamp
      counts.set(key, byPeer.set(from, { entries: entries + 1, stamp: newest }))
    }
    if (moved) this.#reconcileNodes()
    for (const [key, byPeer] of counts) this.#notify(key, byPeer)
  }

  notifyAll(key: PivotKey): void {
    this.#notify(key, new Map([['', { entries: 1, stamp: 0n }]]))
  }

  /**
   * True if this leader must refuse a follower's poll for now. A follower written in Go deletes its unsent writes when
   * it pulls. So the leader must fetch those writes first.
   */
  async refuses(key: PivotKey, { address, isSkerry }: Caller): Promise<boolean> {
    if (isSkerry) return this.#holds.refuses(key)
    const there = this.#nodesAt(address, key)
    // An unregistered IP address may belong to any node, and a node's host name may resolve to any address.
    for (const node of this.#nodes.values()) {
      if (there.length === 0 || there.includes(node) || node.hasHostName) node.recordPoll(key)
    }
    const unread = there.map((node) => node.needsCollecting())
    if (!(await Promise.all(unread)).includes(true)) return this.#holds.refuses(key)
    this.#holds.refused(key)
    return true
  }

  /**
   * Fetches a Go follower's unsent writes before the leader answers its pull. The follower deletes every entry that is
   * missing from the answer, so the answer must include them. The pull is delayed and not refused, since a refusal can
   * deadlock a Go follower.
   */
  async collectBefore(key: PivotKey, { address, isSkerry }: Caller): Promise<void> {
    if (isSkerry) return
    const asking = this.#nodesAt(address, key).slice(0, MAX_COLLECTED_NODES)
    // A node that can't be read still gets its list.
    await Promise.allSettled(asking.map((node) => node.collectBefore(key)))
  }

  get health(): NodeHealth[] {
    const barred = this.#barred.map((address) => ({
      ...{ address, healthy: false, lastCheck: 0n, protocol: UNKNOWN, compatible: false },
      ...{ reason: BARRED, lag: [], barredKeys: this.#ledKeys.map(({ path }) => path) },
    }))
    return [...[...this.#nodes.values()].map(({ health }) => health), ...barred]
  }

  /** The followers that count in commit levels, with their patterns. Each has answered and is still registered. */
  get counted(): { nodeId: string; keys: readonly string[] }[] {
    const registered = new Set([...this.#nodes.keys()].map(peerName))
    return this.#options.peers.sharing
      .filter(
        ({ name, answered = [] }) =>
          answered.length > 0 && (registered.has(name) || !this.#isStarted),
      )
      .map(({ name, answered = [] }) => ({ nodeId: name, keys: answered }))
  }

  /** Has the followers that count fetch these paths, and then reads whether they have them. */
  confirm(paths: readonly string[]): void {
    const counted = new Map(this.counted.map(({ nodeId, keys }) => [nodeId, keys]))
    const keys = this.#options.keys.filter((key) => paths.some((path) => matches(key.path, path)))
    for (const node of this.#nodes.values()) {
      const own = counted.get(peerName(node.address)) ?? []
      for (const key of keys) if (own.includes(key.path)) node.recordChanges(key, 0)
    }
  }

  carries(key: PivotKey): boolean {
    return [...this.#nodes.values()].some((node) => node.carries(key))
  }

  get ignored(): number {
    return this.#ignored
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
    for (const node of this.#nodes.values()) node.stop()
  }

  #nodesAt(address: string, key: PivotKey): NodePeer[] {
    return [...this.#nodes.values()].filter((node) => node.isAt(address) && node.keys.includes(key))
  }

  /**
   * Fetches and merges a legacy Go follower's unsent writes under `key`. Followers' polls of `key` are refused until
   * the merge ends. Otherwise the follower would see that this leader lacks those writes, and would delete them.
   */
  async #collect(address: string, key: PivotKey, isFetching: boolean): Promise<void> {
    const { http, bumpLastEntry } = this.#options
    const release = this.#holds.begin(key)
    try {
      const isLacking = await collectFrom(this.#options, address, key)
      // Raise lastEntry above the node's own, or it would not pull the older changes.
      if (isLacking && !isFetching) bumpLastEntry(key, await activityOf(http, address, key))
    } finally {
      release()
    }
  }

  #notify(key: PivotKey, byPeer: ReadonlyMap<string, PeerChanges>): void {
    for (const node of this.#nodes.values()) {
      const name = peerName(node.address)
      let others = 0
      for (const [from, { entries }] of byPeer) if (from !== name) others += entries
      if (others > 0) node.recordChanges(key, others)
      const own = byPeer.get(name)
      if (own !== undefined) node.recordOwnWrites(key, own.entries, own.stamp)
    }
  }

  /**
   * Applies a write to the entry in which a follower registers its address. Returns true if the follower's address or
   * permissions may have changed.
   */
  #register(change: Change): boolean {
    const { registrars } = this.#options
    const { path } = change.entry
    const address = change.after === undefined ? undefined : nodeAddress(change.after.data!)
    // The same address written by another principal takes that principal's permissions. A new timestamp alone does not.
    const moved = this.#registered.get(path) !== address
    if (!moved && change.by === undefined) return false
    if (address === undefined) {
      this.#registered.delete(path)
      registrars?.gone(path)
    } else {
      this.#registered.set(path, address)
      registrars?.registered(change)
    }
    return true
  }

  #reconcileNodes(): void {
    if (this.#stopped) return
    const wanted = this.#keysByAddress()
    for (const [address, node] of this.#nodes) {
      if (isSame(wanted.get(address), node.keys)) continue
      node.stop()
      this.#nodes.delete(address)
    }
    this.#barred = [...wanted].flatMap(([address, keys]) => (keys.length === 0 ? [address] : []))
    for (const address of this.#barred) wanted.delete(address)
    this.#ignored = Math.max(0, wanted.size - MAX_NODES)
    for (const [address, keys] of wanted) {
      if (this.#nodes.has(address) || this.#nodes.size >= MAX_NODES) continue
      const node = new NodePeer(this.#optionsFor(keys), address)
      this.#nodes.set(address, node)
      node.check()
    }
    this.#options.changed()
  }

  /** Maps the address of each follower to notify to the paths and globs that the follower may write. */
  #keysByAddress(): Map<string, readonly PivotKey[]> {
    const { extraNodes, keys, registrars, own } = this.#options
    const wanted = new Map(extraNodes.map((address) => [address, keys]))
    // Every node sees the registrations, but only a leader notifies.
    for (const [path, address] of this.#ledKeys.length > 0 ? this.#registered : []) {
      if (extraNodes.includes(address)) continue
      const allowed = this.#ledKeys.filter((key) => registrars?.allows(path, key.path) ?? true)
      const others = wanted.get(address) ?? []
      wanted.set(
        address,
        this.#ledKeys.filter((key) => allowed.includes(key) || others.includes(key)),
      )
    }
    const address = own()
    if (address !== undefined) wanted.delete(address)
    return wanted
  }

  #optionsFor(keys: readonly PivotKey[]): NodePeerOptions {
    const barredKeys = this.#ledKeys.filter((key) => !keys.includes(key)).map(({ path }) => path)
    return {
      ...this.#options,
      keys,
      barredKeys,
      collect: (address, key, isFetching) => this.#collect(address, key, isFetching),
    }
  }

  #schedule(): void {
    if (this.#stopped) return
    const { env, checkIntervalMs } = this.#options
    this.#cancel = env.setTimer(checkIntervalMs, () => {
      for (const node of this.#nodes.values()) node.check()
      this.#schedule()
    })
  }
}

const BARRED =
  'the user who registered it may write none of the shared patterns, so it is not called; register it with write permission'

function isSame(a: readonly PivotKey[] | undefined, b: readonly PivotKey[]): boolean {
  return a?.length === b.length && a.every((key, at) => key === b[at])
}
