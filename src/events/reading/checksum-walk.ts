import { PAGE_CHARACTERS } from '../log/records.ts'
import { checksumEvent } from '../peers/storage.ts'
import { walk, type WalkedRow, type WalkOptions, type WalkSource } from './walk.ts'

/**
 * Yields the same events for a poll as {@link walk}, but takes their texts from the local node. The peers send only
 * checksums, which they have in memory. From the first event that is missing or different here, they send texts. So
 * `holders` may lack peers. It pays only where every node should have every event.
 * @param sources the local node, and then its peers
 */
export async function* walkByChecksums(
  sources: readonly WalkSource[],
  options: WalkOptions,
): AsyncGenerator<readonly WalkedRow[], void> {
  const local = sources[0]!
  const peers = sources.slice(1).map((peer): WalkSource => ({
    id: peer.id,
    range: (range) => peer.range({ ...range, checksums: true }),
  }))
  let answering = sources
  const unreachable = (id: string, error: unknown) => {
    // Nobody awaits a page that was fetched ahead. If this throws for one, the walk for texts must ask that node again.
    options.unreachable(id, error)
    answering = answering.filter((source) => source.id !== id)
  }
  for await (const batch of walk([local, ...peers], { ...options, unreachable })) {
    const rows: WalkedRow[] = []
    let characters = 0
    for (const row of batch) {
      const { key, holders } = row
      const text = holders[0]!.id === local.id ? holders[0]!.value : await readOwn(local, key)
      if (text === undefined || !isConfirmed(row, text)) {
        yield rows
        // The marks of the first pages stay, since the events below this key were read only then.
        return yield* walk(answering, { ...options, from: key, began: undefined })
      }
      rows.push({ key, holders: [{ id: local.id, value: text }] })
      if ((characters += text.length) < PAGE_CHARACTERS) continue
      yield rows.splice(0)
      characters = 0
    }
    yield rows
  }
}

/** Reads an event that came here before the last poll, or during this one. After a failure, the peers send it. */
function readOwn({ store }: WalkSource, key: string): Promise<string | undefined> | undefined {
  return store?.readReplica(key).catch(() => undefined)
}

/** A peer sends the text itself if it does not know the poll's mark, or runs 0.9.0. */
function isConfirmed({ holders }: WalkedRow, text: string): boolean {
  const checksum = checksumEvent(text)
  return holders.every(({ value }) => value === checksum || value === text)
}
