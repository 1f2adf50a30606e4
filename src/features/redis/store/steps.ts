import {
  pack,
  type Packable,
  readCount,
  readEntry,
  readText,
  readTuple,
  unpack,
} from '../../../core/codec.ts'
import type { Entry } from '../../../core/entry.ts'
import type { SharedTuples } from '../../../core/merge/merge.ts'
import type { Group } from '../../../store/commit/group.ts'
import type { StoredVersion, Replaced } from '../../../store/stored-version.ts'
import { readReplaced, replacedTuple } from '../../../store/layout.ts'
import type { Change } from '../../../store/store.ts'

/** Size limit of the changes in a pub/sub message, in characters. Servers read larger commits from Redis instead. */
const MAX_MESSAGE_CHARACTERS = 256 * 1024

/** One change of a commit, with the previous version of its path, which is needed to update the hash trees. */
export interface Step {
  readonly change: Change
  readonly old: Entry | undefined
  /** True if the new version is hidden from readers, because its timestamp is in the future. */
  readonly isDeferred: boolean
  /** For a local write, the timestamps of the versions that it overwrote; otherwise undefined. */
  readonly replaced: Replaced | undefined
  /** True if nothing new was written: a stored future-dated version became visible, keeping its sequence number. */
  readonly release: boolean
  readonly collected: boolean
}

/**
 * Yields a commit's changes, with their provisional sequence numbers replaced by the final ones from Redis.
 * @param provisional the last sequence number before the commit, as guessed by this server
 * @param seq the last sequence number before the commit, as reported by Redis
 */
export function* stepsOf(group: Group, provisional: number, seq: number): Iterable<Step> {
  const newest = new Map<string, Entry | undefined>()
  for (const stored of group.collected.values()) yield collectedStep(stored)
  for (const change of group.changes) {
    const { path } = change.entry
    const old = newest.has(path) ? newest.get(path) : group.replaced(path)?.entry
    newest.set(path, change.entry)
    const release = change.seq <= provisional
    const at = release ? change.seq : change.seq - provisional + seq
    const newestOf = group.records.get(path)
    const record = newestOf?.entry === change.entry ? newestOf : undefined
    const isDeferred = record?.visibleEntry !== undefined
    const { replaced } = record ?? {}
    yield { change: { ...change, seq: at }, old, isDeferred, replaced, release, collected: false }
  }
}

/** Encodes a commit's changes for publishing to other servers. Returns an empty buffer for a large commit. */
export function packSteps(group: Group, provisional: number, tuples: SharedTuples): Buffer {
  if (group.characters > MAX_MESSAGE_CHARACTERS) return Buffer.alloc(0)
  return pack(
    Array.from(stepsOf(group, provisional, 0), (step) => packStep(step, tuples)),
  ) as Buffer
}

export function unpackSteps(bytes: Buffer, seq: number): Step[] {
  return readTuple(unpack(bytes), 'steps').map((step) => {
    const [place, from, entryPart, beforePart, oldPart, replacedPart, ...flags] = readTuple(
      step,
      'step',
    )
    const [hidden, isDeferred, release, collected] = flags.map((flag) => flag === true)
    const entry = readEntry(entryPart)
    const before = beforePart === null ? undefined : readEntry(beforePart)
    const shown = entry.data === null ? undefined : entry
    const number = readCount(place, 'place')
    const change = {
      seq: release || collected ? number : seq + number,
      entry,
      before,
      after: hidden ? before : shown,
      from: readText(from, 'peer'),
    }
    const old = oldPart === true ? before : oldPart === null ? undefined : readEntry(oldPart)
    const replaced = replacedPart === null ? undefined : readReplaced(replacedPart)
    return {
      change,
      old,
      isDeferred: isDeferred!,
      replaced,
      release: release!,
      collected: collected!,
    }
  })
}

export function storedAfter({ change, isDeferred, replaced }: Step): StoredVersion {
  const { entry, seq, from, before } = change
  const stored = { entry, seq, from, ...(replaced && { replaced }) }
  return isDeferred ? { ...stored, visibleEntry: before ?? null } : stored
}

function collectedStep({ entry, seq, from }: StoredVersion): Step {
  const change = { seq, entry, before: undefined, after: undefined, from }
  const step = { change, old: entry, isDeferred: false, replaced: undefined, release: false }
  return { collected: true, ...step }
}

function packStep(step: Step, tuples: SharedTuples): Packable {
  const { change, old, isDeferred, replaced, release, collected } = step
  const { seq, from, entry, before, after } = change
  const hidden = after !== (entry.data === null ? undefined : entry)
  const tuple = (of: Entry | undefined) => (of === undefined ? null : tuples.of(of))
  const oldPart = old !== undefined && old === before ? true : tuple(old)
  const replacedPart = replaced === undefined ? null : replacedTuple(replaced)
  const fields = [seq, from, tuples.of(entry), tuple(before), oldPart, replacedPart]
  return [...fields, hidden, isDeferred, release, collected]
}
