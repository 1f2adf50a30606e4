import { skerryError } from '../core/errors.ts'
import { KeyMarkers } from './work/key-markers.ts'
import type { Checkpoints, Head, Registry, Snapshot } from './registry/registry.ts'

/** What outlasts the restart of a registry. Leases and leadership don't. */
export interface RegistryContents {
  readonly snapshot: Snapshot
  /** The job keys by slot, without markers. */
  readonly keys: ReadonlyMap<number, readonly string[]>
  /** The keys in the slot after the last one. Former keepers compare their own directories with one of them. */
  readonly markers: readonly string[]
  readonly checkpoints: ReadonlyMap<string, string>
  /** No epoch that was granted is higher. */
  readonly epoch: number
  /** False if the registry is known to have lost data. */
  readonly isWhole: boolean
  /** Tells the repetition of a copy from the copy of other contents. */
  readonly digest: string
}

const SESSION = { session: 'copy', worker: 'copy' }
/** The most calls that wait for the target at a time. */
const CONCURRENCY = 500

/**
 * Writes the contents of a registry into an open one that no process has used. A new registry is `recovering`, so it
 * accepts members and leases as it would from the processes that have outlived its data. Each step may be repeated.
 * @throws SKERRY_REGISTRY_NOT_COPIED, SKERRY_REGISTRY_UNAVAILABLE
 */
export async function copyRegistry(
  source: RegistryContents,
  target: Registry & Checkpoints,
): Promise<void> {
  const slots = source.snapshot.owners.length
  const marker = `copy ${source.digest}`
  const head = await target.head()
  const found = await target.keysIn(Array.from({ length: slots + 1 }, (_, slot) => slot))
  const isEmpty = head.version === 0 && [...found.values()].every((keys) => keys.length === 0)
  if (!(await isUnused(target, head)) || !(isEmpty || found.get(slots)?.includes(marker))) {
    const why =
      'the target already has a cluster of this name, which may be newer than this directory; ' +
      'check --name, and see "Move a registry" in docs/features/cluster.md'
    throw skerryError('REGISTRY_NOT_COPIED', why)
  }
  await target.addKeys(new Map([[slots, [marker, ...source.markers]]]))
  // The epoch goes first, so that none repeats even if members start on half a copy.
  await target.reassert(SESSION, [{ slot: 0, epoch: source.epoch }])
  await target.addKeys(source.keys)
  await copyCheckpoints(source, target)
  await target.closeSession(SESSION.session)
  await target.restore({ ...source.snapshot, run: head.run })
  const after = await target.head()
  if (after.run !== head.run || !(await isUnused(target, after))) throw disturbedError()
  // Nodes report lost job keys in a new registry until it has this marker, and so also after half a copy.
  if (source.isWhole) await new KeyMarkers(target, slots).add('distributed', head.life!)
}

async function isUnused(target: Registry, { recovering, leadership }: Head): Promise<boolean> {
  const sessions = await target.sessions()
  const hasWorkers = sessions.some(({ session }) => session !== SESSION.session)
  return recovering && leadership.term === 0 && !hasWorkers
}

/** Saves each checkpoint under a lease on its slot, as a worker does. */
async function copyCheckpoints(
  { keys, checkpoints, epoch }: RegistryContents,
  target: Registry & Checkpoints,
): Promise<void> {
  const all = [...keys].flatMap(([slot, names]) =>
    names.filter((key) => checkpoints.has(key)).map((key) => ({ slot, key })),
  )
  for (let at = 0; at < all.length; at += CONCURRENCY) {
    const batch = all.slice(at, at + CONCURRENCY)
    const slots = new Set(batch.map(({ slot }) => slot))
    const rights = Array.from(slots, (slot) => ({ slot, epoch }))
    await target.reassert(SESSION, rights)
    const answers = await Promise.all(
      batch.map(({ slot, key }) =>
        target.saveCheckpoint(
          SESSION.session,
          { slot, epoch },
          { key, text: checkpoints.get(key)! },
        ),
      ),
    )
    if (answers.some((answer) => answer !== 'done')) throw disturbedError()
  }
}

function disturbedError(): Error {
  const why = 'the target has restarted or was used meanwhile; stop all members, and run this again'
  return skerryError('REGISTRY_NOT_COPIED', why)
}
