import type { ReplicaPage } from '../peers/storage.ts'
import { walk, type WalkedRow, type WalkOptions, type WalkSource } from './walk.ts'

/**
 * Yields the same events as {@link walk}, by digest reads as in Cassandra: it reads a local page first, and the peers
 * send their events of that range only if those differ. So `holders` may lack peers. It pays only where every node
 * should have every event.
 * @param sources the local node, and then its peers
 */
export async function* walkByDigests(
  sources: readonly WalkSource[],
  options: WalkOptions,
): AsyncGenerator<readonly WalkedRow[], void> {
  const [local, { below, limit }] = [sources[0]!, options]
  let peers = sources.slice(1)
  const unreachable = (id: string, error: unknown) => {
    peers = peers.filter((peer) => peer.id !== id)
    options.unreachable(id, error)
  }
  for (let rest = { ...options, unreachable }; ;) {
    // After a failure, the plain walk tries again, and reports it.
    const page = await local.range({ from: rest.from, below, limit }).catch(() => undefined)
    const last = page?.rows.at(-1)?.[0]
    const unless = page?.more ? local.digestOf?.(page.rows) : undefined
    if (page === undefined || unless === undefined) {
      return yield* walk([startingWith(page, local), ...peers], rest)
    }
    const own = startingWith({ ...page, more: false }, local)
    yield* walk([own, ...peers], { ...rest, below: `${last}\0`, unless })
    rest = { ...rest, from: `${last}\0`, began: undefined }
  }
}

/** Returns a source whose first answer is a page that was already read. */
function startingWith(page: ReplicaPage | undefined, source: WalkSource): WalkSource {
  const pages = [page]
  return { id: source.id, range: async (range) => pages.pop() ?? source.range(range) }
}
