import { compareVersions, type Entry, fingerprint, timestampOf } from '../core/entry.ts'
import { matches } from '../core/path.ts'
import { readCount, readTuple, unpack } from '../core/codec.ts'
import { Digest } from '../store/digest.ts'
import { Horizons } from '../store/tombstones/horizons.ts'
import { inHistory, remembersRun, unpackIdentity } from '../store/epochs/identity.ts'
import { type StoredVersion, visible } from '../store/stored-version.ts'
import { CLOCK_KEY, IDENTITY_KEY, peerAndKey, prefixRange } from '../store/layout.ts'
import type { MemoryEngine } from '../store/memory.ts'
import type { Position } from '../store/store.ts'
import type { Cluster } from './cluster.ts'
import { records } from './records.ts'
import { sha256 } from './env.ts'
import { say } from './say.ts'
import type { Node } from './node.ts'

interface State {
  readonly node: Node
  readonly contents: MemoryEngine
  readonly records: ReadonlyMap<string, StoredVersion>
  readonly horizons: Horizons
}

/** Takes a snapshot of every disk. */
async function statesOf(nodes: readonly Node[]): Promise<State[]> {
  const copies = nodes.map((node) => ({ node, contents: node.disk.copy() }))
  return Promise.all(
    copies.map(async ({ node, contents }) => {
      const horizons = await Horizons.load(contents)
      const byPath = new Map(records(contents).map((stored) => [stored.entry.path, stored]))
      return { node, contents, records: byPath, horizons }
    }),
  )
}

/**
 * Checks every stored replication checkpoint and acknowledgement. The receiver must really have each change up to that
 * sequence number, or a newer version.
 */
export async function checkProgress(cluster: Cluster): Promise<void> {
  const states = await statesOf(cluster.nodes)
  for (const state of states) {
    for await (const chunk of state.contents.scan(prefixRange('c'))) {
      for (const [key, value] of chunk) {
        const [peer, shared] = peerAndKey(key)
        const of = states.find(({ node }) => node.name === peer)
        if (of !== undefined)
          checkMerged(cluster, { by: state, of, shared }, positionOf(value), 'checkpoint')
      }
    }
    for await (const chunk of state.contents.scan(prefixRange('k'))) {
      for (const [key, value] of chunk) {
        const [peer, shared] = peerAndKey(key)
        const by = states.find(({ node }) => node.name === peer)
        if (by === undefined || wasFeedReset(by) || wasFeedReset(state)) continue
        const [epoch, packedSeq] = readTuple(unpack(value), 'acknowledgement')
        if (epoch !== unpackIdentity(by.contents.get(IDENTITY_KEY)!).epoch) continue
        const seq = readCount(packedSeq, 'sequence')
        checkMerged(
          cluster,
          { by, of: state, shared },
          { ...lastPosition(state), seq },
          'acknowledgement',
        )
      }
    }
  }
}

/** Checks that the node `by` has merged the changes of the node `of`, up to `position` in the change feed of `of`. */
function checkMerged(
  cluster: Cluster,
  { by, of, shared }: { by: State; of: State; shared: string },
  position: Position,
  claim: string,
): void {
  const identity = of.contents.get(IDENTITY_KEY)
  if (identity === undefined) return
  const its = unpackIdentity(identity)
  if (!inHistory(its, seqOf(of.contents), position) || !remembersRun(its, position)) return
  for (const { entry, seq } of of.records.values()) {
    if (seq > position.seq || !matches(shared, entry.path)) continue
    if (cluster.plan.takes?.(by.node.name, entry.path) === false) continue
    const stored = by.records.get(entry.path)?.entry
    if (stored !== undefined && compareVersions(stored, entry, sha256) >= 0) continue
    // The version was merged and then damaged, which the node will detect.
    if (by.node.disk.isFlipped(entry.path)) continue
    // After a tombstone is collected, an older one may arrive from another peer.
    if (stored?.data === null && isPurged(by, entry)) continue
    if (stored === undefined && isPurged(by, entry)) continue
    // A node accepts a long-delayed write if it has purged the newer tombstone. A peer may resend that tombstone later.
    const late = stored !== undefined && cluster.history.cameLate(by.node, stored)
    if (late && entry.data === null && isPurged(by, entry)) continue
    // An expired tombstone is collected even if an absent node still has the entry.
    const expires = cluster.plan.tombstoneTtlMs !== undefined
    if (stored === undefined && expires && timestampOf(entry) <= by.horizons.at(entry.path))
      continue
    cluster.world.fail(
      'checkpoints',
      `by its ${claim} ${by.node.name} has all of ${of.node.name} up to ${position.seq}, ` +
        `but of ${say(entry)}, number ${seq}, it has ${say(stored)}`,
    )
  }
}

/**
 * True if the node may lack `entry`. Either it has purged that tombstone, or it holds that version back for an operator
 * to review.
 */
function isPurged({ node, horizons }: State, entry: Entry): boolean {
  const timestamp = timestampOf(entry)
  if (entry.data === null) return timestamp <= horizons.at(entry.path)
  const withheld = node.disk.withheld(entry.path)
  return withheld !== undefined && timestamp <= timestampOf(withheld)
}

/**
 * True if two nodes have the same version of a path. Two differences are tolerated: a tombstone that one node has
 * purged, and a version that one node holds back for an operator to review.
 */
function alike(a: State, b: State, path: string): boolean {
  const [left, right] = [a.records.get(path)?.entry, b.records.get(path)?.entry]
  if (left === undefined && right !== undefined) return isPurged(a, right)
  if (right === undefined && left !== undefined) return isPurged(b, left)
  // A node may hold an older tombstone, and keep the other node's version back for an operator to review.
  if (isWithheld(a, right) || isWithheld(b, left)) return true
  return fingerprintOf(left) === fingerprintOf(right)
}

function isWithheld({ node }: State, entry: Entry | undefined): boolean {
  const withheld = entry && node.disk.withheld(entry.path)
  return withheld !== undefined && compareVersions(withheld, entry!, sha256) === 0
}

function positionOf(value: Uint8Array): Position {
  const [epoch, run, seq] = readTuple(unpack(value), 'position')
  return { epoch: epoch as string, run: run as string, seq: readCount(seq, 'sequence') }
}

/**
 * True if the node has started a new change feed, after a clock correction or a rollback. That invalidates earlier
 * acknowledgements.
 */
function wasFeedReset({ node, contents }: State): boolean {
  const bytes = contents.get(IDENTITY_KEY)
  if (bytes === undefined) return true
  const { epoch, runs } = unpackIdentity(bytes)
  return runs[0]!.firstSeq > 1 || epoch === node.disk.copiedEpoch
}

function lastPosition({ contents }: State): Position {
  const { epoch, runs } = unpackIdentity(contents.get(IDENTITY_KEY)!)
  return { epoch, run: runs.at(-1)!.id, seq: seqOf(contents) }
}

function seqOf(contents: MemoryEngine): number {
  const clock = contents.get(CLOCK_KEY)
  return clock === undefined ? 0 : readCount(readTuple(unpack(clock), 'clock')[0], 'sequence')
}

/** Describes the first difference in the shared data of linked nodes; undefined if there is none. */
export async function difference(cluster: Cluster): Promise<string | undefined> {
  const states = await statesOf(cluster.nodes)
  for (const edge of cluster.edges) {
    const [a, b] = [stateOf(states, edge.a), stateOf(states, edge.b)]
    const { keys } = edge
    for (const path of new Set([...a.records.keys(), ...b.records.keys()])) {
      if (!keys.some((key) => matches(key, path))) continue
      if (alike(a, b, path)) continue
      const [left, right] = [a.records.get(path)?.entry, b.records.get(path)?.entry]
      return `${edge.a.name} has ${say(left)}, ${edge.b.name} ${say(right)}`
    }
  }
  return undefined
}

/** Checks that no node has received an entry that its links are not configured to replicate. */
export async function checkConfined(cluster: Cluster): Promise<void> {
  for (const { node, records } of await statesOf(cluster.nodes)) {
    const links = cluster.edges.filter(({ a, b }) => a === node || b === node)
    const keys = links.flatMap((edge) => edge.keys)
    for (const { entry, from } of records.values()) {
      if (from === '' || keys.some((key) => matches(key, entry.path))) continue
      cluster.world.fail('confinement', `${node.name} has ${say(entry)}, which no link shares`)
    }
  }
  await cluster.world.run(0)
}

/** Checks that each node's change feed is compacted: it lists exactly one change for each stored path. */
export async function checkChangelogs({ world, nodes }: Cluster): Promise<void> {
  for (const { node, contents, records } of await statesOf(nodes)) {
    let changes = 0
    for await (const chunk of contents.walk({ by: 'change', after: 0 })) changes += chunk.length
    if (changes === records.size) continue
    world.fail('changelog', `${node.name} lists ${changes} changes of ${records.size} paths`)
  }
}

/** True if any node has a version that is hidden because its timestamp is in the future. */
export async function anyDeferred(cluster: Cluster): Promise<boolean> {
  const states = await statesOf(cluster.nodes)
  return states.some((state) =>
    [...state.records.values()].some((stored) => stored.visibleEntry !== undefined),
  )
}

/**
 * Lists the nodes that hold versions awaiting an operator's decision, with the paths of those
 * versions.
 */
export async function withheldPaths(cluster: Cluster): Promise<[node: Node, paths: string[]][]> {
  const states = await statesOf(cluster.nodes)
  const found: [Node, string[]][] = []
  for (const { node, contents } of states) {
    const paths: string[] = []
    for await (const chunk of contents.scan(prefixRange('w'))) {
      for (const [key] of chunk) paths.push(key.slice(1))
    }
    if (paths.length > 0) found.push([node, paths])
  }
  return found
}

/** Counts the tombstones left on all disks. */
export async function tombstonesLeft(cluster: Cluster): Promise<number> {
  const states = await statesOf(cluster.nodes)
  const counts = states.map(
    ({ records }) => [...records.values()].filter(({ entry }) => entry.data === null).length,
  )
  return counts.reduce((sum, count) => sum + count, 0)
}

/** Describes the first difference in the visible data of linked nodes, if any. */
export async function visibleDifference(cluster: Cluster): Promise<string | undefined> {
  const states = await statesOf(cluster.nodes)
  for (const edge of cluster.edges) {
    const { keys } = edge
    const [a, b] = [stateOf(states, edge.a), stateOf(states, edge.b)]
    for (const [path, stored] of a.records) {
      if (!keys.some((key) => matches(key, path))) continue
      const [left, right] = [visible(stored), visible(b.records.get(path))]
      if (fingerprintOf(left) === fingerprintOf(right)) continue
      return `${edge.a.name} shows ${say(left)} at ${path}, ${edge.b.name} ${say(right)}`
    }
  }
  return undefined
}

/** Checks that each node's incrementally updated hash trees equal ones rebuilt from its disk. */
export async function checkDigests(cluster: Cluster): Promise<void> {
  const { world } = cluster
  for (const edge of cluster.edges) {
    for (const key of edge.keys) {
      for (const node of [edge.a, edge.b]) {
        let digest: Digest | undefined
        void node.store.digest(key).then((built) => (digest = built))
        await world.runUntil(() => digest !== undefined, 10_000)
        const anew = rebuiltDigest(node, key)
        if (digest?.root() === anew) continue
        world.fail('digests', `${node.name} has ${digest?.root()} for ${key}, it should be ${anew}`)
      }
    }
  }
}

function rebuiltDigest(node: Node, key: string): string {
  const digest = new Digest(sha256)
  for (const { entry } of records(node.disk.copy())) {
    if (matches(key, entry.path)) digest.add(entry)
  }
  return digest.root()
}

function stateOf(states: readonly State[], node: Node): State {
  return states.find((state) => state.node === node)!
}

function fingerprintOf(entry: Entry | undefined): string {
  return entry === undefined ? '' : fingerprint(entry, sha256)
}
