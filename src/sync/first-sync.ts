import { pack } from '../core/codec.ts'
import { Deferred } from '../core/deferred.ts'
import type { CancelTimer, Env } from '../core/env.ts'
import { intersect } from '../core/path.ts'
import { RECORD } from '../store/records.ts'
import type { Store } from '../store/store.ts'
import { readNodeAt } from './addresses/addresses.ts'
import type { SyncExtension } from './link/extension.ts'
import { KnownPeers, receivedKeys } from './peers/known.ts'
import { texts } from './protocol/fields.ts'
import { readDecodedMetadata } from './protocol/records.ts'
import type { Sync } from './sync.ts'

/** How often a server of a shared store checks whether the server that runs the links has synced. */
const POLL_MS = 1000
/** How long after its start a node lets reads wait for the first sync. */
export const GRACE_MS = 5000

/** A leader of this node, or of some of its shared patterns. */
export interface Upstream {
  /** The leader's base URL. */
  readonly url: string
  /** The addresses that links dial, as they are configured. */
  readonly addresses: readonly string[]
  /** True for the leader of the node, whose address may change. */
  readonly isMain: boolean
  /** The patterns that this node receives from the leader. */
  readonly received: readonly string[]
}

/**
 * Tracks the leaders with which a follower has never synced. Until then, it can't tell whether an entry is missing.
 * Unlike the links, this exists from the start of a node, and on each server of a shared store.
 */
export class FirstSync {
  readonly #store: Store
  readonly #env: Env
  readonly #failed: (error: unknown) => void
  #awaited: readonly Upstream[]
  #cancelPoll: CancelTimer | undefined
  #grace: { readonly ended: Deferred<void>; readonly cancel: CancelTimer } | undefined

  /** @param failed called if the store can't be read or written in the background */
  constructor(
    store: Store,
    env: Env,
    leaders: readonly Upstream[],
    failed: (error: unknown) => void,
  ) {
    this.#store = store
    this.#env = env
    this.#failed = failed
    this.#awaited = leaders
  }

  /** Reads which leaders the node has synced with before. */
  async load(): Promise<void> {
    const store = this.#store
    if (this.#awaited.length === 0) return
    const saved = await readDecodedMetadata(store, RECORD.awaitedLeaders, texts)
    if (saved !== undefined) this.#keep((leader) => saved.includes(this.#nameOf(leader)))
    else if (store.noteNow(RECORD.synced)) this.#awaited = []
    // A node may have stopped before it saved either record, which 0.9.0 did only at the next heartbeat.
    for (const leader of this.#awaited)
      if (await hasCheckpoints(store, this.#env, leader)) this.#keep((other) => other !== leader)
  }

  /** Call this when the links start. */
  start(): void {
    if (this.#awaited.length === 0) return
    const cancel = this.#env.setTimer(GRACE_MS, () => this.#endGrace())
    this.#grace = { ended: new Deferred(), cancel }
    this.#poll()
  }

  /** Follows the progress of the other servers of a shared store, until {@link stop}. */
  #poll(): void {
    if (this.#store.lead === undefined || this.#awaited.length === 0) return
    this.#cancelPoll = this.#env.setTimer(POLL_MS, () => {
      if (this.#store.available) this.load().catch(this.#failed)
      this.#poll()
    })
  }

  stop(): void {
    this.#cancelPoll?.()
    this.#endGrace()
  }

  /**
   * Resolves once all first syncs have ended, but at most some seconds after the start. A program that reads right
   * after `listen()` so gets an answer if its leader is near, and a shop without a link is not held up for long.
   */
  async waitBriefly(): Promise<void> {
    await this.#grace?.ended.promise
  }

  /** The patterns that this node receives from leaders with which it has never synced. */
  get patterns(): string[] {
    return this.#awaited.flatMap(({ received }) => received)
  }

  /** True if entries at a path or glob may still come from a leader with which this node has never synced. */
  awaits(pattern: string): boolean {
    return this.#awaited.some(({ received }) =>
      received.some((key) => intersect(key, pattern) !== undefined),
    )
  }

  /** Records that the node has all entries of the leader at this base URL. */
  end(url: string): void {
    if (!this.#awaited.some((leader) => leader.url === url)) return
    this.#keep((leader) => leader.url !== url)
    const value = pack(texts.write(this.#awaited.map((leader) => this.#nameOf(leader))))
    this.#store.saveNotes([{ name: RECORD.awaitedLeaders, value }]).catch(this.#failed)
  }

  /** Makes the extension that ends the wait for a leader once a link has repaired all patterns. */
  createExtension({ addresses }: Sync): SyncExtension {
    return {
      attach: (session) => ({
        advanced: () => {
          if (this.#awaited.length === 0 || !session.open || session.unrepaired.length > 0) return
          for (const { url, isMain } of this.#awaited)
            if (isMain ? session.leads : addresses.nodeAt(url) === session.peer.nodeId)
              this.end(url)
        },
      }),
    }
  }

  #keep(isAwaited: (leader: Upstream) => boolean): void {
    this.#awaited = this.#awaited.filter(isAwaited)
    if (this.#awaited.length === 0) this.#endGrace()
  }

  #endGrace(): void {
    this.#grace?.cancel()
    this.#grace?.ended.resolve()
  }

  #nameOf({ url, isMain }: Upstream): string {
    return isMain ? '' : this.#env.hash(url)
  }
}

/** True if the store has a position for each pattern of a leader. It gets one at the end of the pattern's first repair. */
async function hasCheckpoints(store: Store, env: Env, { addresses }: Upstream): Promise<boolean> {
  for (const address of addresses) {
    const nodeId = await readNodeAt(store, env, address)
    const peer = nodeId ? (await KnownPeers.read(store)).get(nodeId) : undefined
    if (peer && receivedKeys(peer).every((key) => store.checkpoint(peer.nodeId, key))) return true
  }
  return false
}
