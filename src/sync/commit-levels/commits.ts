import { type CommitAsked, type Commitment, neededFor } from '../../core/commitment.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { matches } from '../../core/path.ts'
import type { Store } from '../../store/store.ts'
import type { UnlinkedReplicas } from '../peers/unlinked.ts'

/** Limit on the writes that wait for acknowledgements from replicas at the same time. */
export const MAX_WAITING_COMMITS = 10_000

/** Limit on the waiting writes of one caller, so that it can't starve others. */
export const MAX_WAITING_OF_CALLER = 2_500

/** A subset of one write's changed paths, grouped because the same nodes replicate them. */
export interface CommitGroup {
  /** The ids of the nodes that replicate these changes. Only their acknowledgements count towards the quorum. */
  readonly nodes: readonly string[]
  readonly changes: ReadonlyMap<string, number>
}

/** A group of changes with the same replica nodes. Tracks which of those nodes have acknowledged the group. */
interface CountedGroup extends CommitGroup {
  readonly seq: number
  readonly acknowledgedBy: Set<string>
}

interface WaitingWrite extends CommitAsked {
  groups: readonly CountedGroup[]
  readonly resolve: (commitment: Commitment) => void
  readonly cancel: CancelTimer
}

/** Tests whether a node has all `changes` (path → sequence number). `seq` is their highest sequence number. */
type HasChanges = (nodeId: string, changes: ReadonlyMap<string, number>, seq: number) => boolean

/** Tracks writes that wait for acknowledgements from other nodes. Call `progressed` after each acknowledgement. */
export class Commits {
  readonly #env: Env
  readonly #has: HasChanges
  readonly #waiting = new Set<WaitingWrite>()
  #reserved = 0
  readonly #slotsByCaller = new Map<string, number>()
  #stopped = false

  constructor(env: Env, has: HasChanges) {
    this.#env = env
    this.#has = has
  }

  get waiting(): number {
    return this.#waiting.size
  }

  /**
   * Counts one more write towards the limits on writes that wait for replicas.
   * @param caller the remote client, if any; each has a limit of its own
   * @returns a function to call when the write no longer waits
   * @throws SKERRY_COMMITS_TOO_MANY, SKERRY_CLIENT_COMMITS_TOO_MANY if a limit is reached
   */
  reserve(caller?: string): () => void {
    const held = caller === undefined ? 0 : (this.#slotsByCaller.get(caller) ?? 0)
    if (held >= MAX_WAITING_OF_CALLER) {
      throw skerryError('CLIENT_COMMITS_TOO_MANY', MAX_WAITING_OF_CALLER)
    }
    if (this.#reserved >= MAX_WAITING_COMMITS) {
      throw skerryError('COMMITS_TOO_MANY', MAX_WAITING_COMMITS)
    }
    this.#reserved++
    if (caller !== undefined) this.#slotsByCaller.set(caller, held + 1)
    let isHeld = true
    return () => {
      if (isHeld) this.#release(caller)
      isHeld = false
    }
  }

  #release(caller: string | undefined): void {
    this.#reserved--
    if (caller === undefined) return
    const left = this.#slotsByCaller.get(caller)! - 1
    if (left === 0) this.#slotsByCaller.delete(caller)
    else this.#slotsByCaller.set(caller, left)
  }

  /** Waits until enough replicas have a write. Gives up on a timeout, a disconnect, or too few replicas. */
  wait(asked: CommitAsked, groups: readonly CommitGroup[]): Promise<Commitment> {
    return new Promise((resolve) => {
      const answer = (): void => this.#finish(waiting)
      const cancelTimer = this.#env.setTimer(asked.timeoutMs, answer)
      const { ended } = asked.from ?? {}
      ended?.add(answer)
      const cancel = (): void => {
        cancelTimer()
        ended?.delete(answer)
      }
      const waiting: WaitingWrite = { ...asked, groups: groups.map(counted), resolve, cancel }
      this.#waiting.add(waiting)
      for (const group of waiting.groups)
        for (const node of group.nodes) this.#checkNode(group, node)
      if (this.#stopped || !isReachable(waiting) || isReached(waiting)) this.#finish(waiting)
    })
  }

  /** Rechecks the waiting writes after an acknowledgement from a node. */
  progressed(nodeId: string): void {
    for (const waiting of this.#waiting) {
      for (const group of waiting.groups) {
        if (group.nodes.includes(nodeId)) this.#checkNode(group, nodeId)
      }
      if (isReached(waiting)) this.#finish(waiting)
    }
  }

  /**
   * Lets the waiting writes count a node in place of the address at which it was first reached.
   * @param keys the paths and globs for which the node counts
   */
  identify(address: string, nodeId: string, keys: readonly string[]): void {
    for (const waiting of this.#waiting) {
      if (!waiting.groups.some(({ nodes }) => nodes.includes(address))) continue
      waiting.groups = waiting.groups.flatMap((group) => identified(group, address, nodeId, keys))
      for (const group of waiting.groups)
        if (group.nodes.includes(nodeId)) this.#checkNode(group, nodeId)
      if (!isReachable(waiting) || isReached(waiting)) this.#finish(waiting)
    }
  }

  /** Ends the wait of all current and future writes, with the acknowledgements that they have so far. */
  stop(): void {
    this.#stopped = true
    for (const waiting of this.#waiting) this.#finish(waiting)
  }

  #checkNode({ changes, seq, acknowledgedBy }: CountedGroup, nodeId: string): void {
    if (!acknowledgedBy.has(nodeId) && this.#has(nodeId, changes, seq)) acknowledgedBy.add(nodeId)
  }

  #finish(waiting: WaitingWrite): void {
    if (!this.#waiting.delete(waiting)) return
    waiting.cancel()
    const { groups } = waiting
    const missing = new Set(
      groups.flatMap(({ nodes, acknowledgedBy }) =>
        nodes.filter((node) => !acknowledgedBy.has(node)),
      ),
    )
    const nodes = new Set(groups.flatMap((group) => group.nodes))
    const committed = [...nodes].filter((node) => !missing.has(node))
    waiting.resolve({ reached: isReached(waiting), committed, missing: [...missing] })
  }
}

/**
 * Groups a write's changed paths by replica set, for counting acknowledgements. A replica set holds the peers that
 * replicate the path. It also holds this node, if its store is durable.
 * @param unreached configured peer addresses that have never answered; each is added to every replica set
 */
export function commitGroups(
  changes: ReadonlyMap<string, number>,
  { durable, nodeId }: Pick<Store, 'durable' | 'nodeId'>,
  { sharing }: Pick<UnlinkedReplicas, 'sharing'>,
  unreached: readonly string[],
): CommitGroup[] {
  const always = durable ? [nodeId, ...unreached] : unreached
  const groups = new Map<string, { nodes: readonly string[]; changes: Map<string, number> }>()
  for (const [path, seq] of changes) {
    const peers = sharing.filter(({ keys }) => keys.some((key) => matches(key, path)))
    const nodes = [...always, ...peers.map((peer) => peer.nodeId)]
    const name = nodes.join('\n')
    const group = groups.get(name)
    if (group === undefined) groups.set(name, { nodes, changes: new Map([[path, seq]]) })
    else group.changes.set(path, seq)
  }
  return [...groups.values()]
}

/** Splits a group into the changes for which the node at `address` counts, and the others. */
function identified(
  group: CountedGroup,
  address: string,
  nodeId: string,
  keys: readonly string[],
): CountedGroup[] {
  const others = group.nodes.filter((node) => node !== address)
  return [true, false].flatMap((counts) => {
    const changes = [...group.changes].filter(
      ([path]) => keys.some((key) => matches(key, path)) === counts,
    )
    if (changes.length === 0) return []
    const nodes = counts ? [...new Set([...others, nodeId])] : others
    return {
      ...counted({ nodes, changes: new Map(changes) }),
      acknowledgedBy: new Set(group.acknowledgedBy),
    }
  })
}

function counted(group: CommitGroup): CountedGroup {
  let seq = 0
  for (const number of group.changes.values()) seq = Math.max(seq, number)
  return { ...group, seq, acknowledgedBy: new Set() }
}

function isReached({ level, groups }: WaitingWrite): boolean {
  return groups.every(
    ({ nodes, acknowledgedBy }) => acknowledgedBy.size >= neededFor(level, nodes.length),
  )
}

/** True if enough nodes replicate the write's paths to satisfy its commit level. */
function isReachable({ level, groups }: WaitingWrite): boolean {
  return groups.every(({ nodes }) => nodes.length >= neededFor(level, nodes.length))
}
