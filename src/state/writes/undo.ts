import {
  countsOf,
  type Difference,
  differencesOf,
  numbersIn,
  operationOn,
} from '../../core/differences.ts'
import type { Entry } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { naming } from '../../core/errors/excerpt.ts'
import {
  amountOf,
  amountText,
  dotted,
  isSame,
  isWrite,
  lastAssignment,
  MAX_CHANGED_FIELDS,
  FieldTree,
  versionIn,
} from '../../core/merge/merge.ts'
import type { PathVersion } from '../reads/history-reader.ts'
import { MAX_OPERATIONS } from './operations.ts'
import type { Condition } from './version.ts'
import type { WriteRequest } from './writing.ts'

/** Lists the counters of an entry to which a write of `data` would give another value, as far as `shown` has them. */
export function countsSetBack(
  stored: Entry | undefined,
  shown: Entry | undefined,
  data: string,
): string[] {
  const counts = countsOf(stored)
  if (counts.length === 0) return []
  const [now, visible, next] = [stored!.data, shown?.data, data].map((text) => new FieldTree(text))
  return counts
    .filter((key) => visible!.get(key) !== undefined && !isSame(now!.get(key), next!.get(key)))
    .map(dotted)
}

export interface Undo {
  readonly writes: WriteRequest[]
  /** The numbers that it sets. A counter among them loses the additions that have not arrived yet. */
  readonly numbers: string[]
}

/** A field that gets its earlier value. A text is undefined where the field is missing. */
interface Reset {
  readonly key: string
  readonly now: string | undefined
  readonly before: string | undefined
}

/**
 * Builds the writes that undo the change of one version, and keep all later changes.
 * @param history the versions of the path as stored, newest first
 * @param nodeId the id of the node that keeps this history
 * @throws SKERRY_VERSION_UNKNOWN, SKERRY_UNDO_IMPOSSIBLE
 */
export async function undoing(
  path: string,
  version: string,
  history: AsyncIterable<PathVersion>,
  nodeId: string,
): Promise<Undo> {
  const refuse = (why: string, mayRevert = false): never => {
    throw skerryError('UNDO_IMPOSSIBLE', path, why, mayRevert)
  }
  const { current, change, base, hasGap } = await versionsAround(version, history)
  if (change === undefined) throw skerryError('VERSION_UNKNOWN', path, version)
  if (change.kind === 'overruled')
    refuse('it was overruled by another write, so it has no effect to undo')
  if (hasGap) refuse('the version before it may have been lost in a restore', true)
  if (change.entry.data !== null && (change.entry.updated === 0n || base?.data === null))
    refuse('it created the entry, so delete the entry instead')
  if (!base?.data) return refuse('the version before it is not kept')
  const now = current?.entry.data ?? undefined
  const condition = now === undefined ? { ifNoneMatch: '*' } : { ifMatch: current!.version }
  const setWhole = (data: string): Undo => ({
    writes: [{ op: 'set', path, data, skipsUnchanged: true, ...condition }],
    numbers: data === now ? [] : numbersIn(data).map(dotted),
  })
  if (change.entry.data === null)
    return (now ?? base.data) === base.data
      ? setWhole(base.data)
      : refuse('it was written again since')
  if (now === undefined) return refuse('it was deleted since')
  const differences = differencesOf(base.data, change.entry.data)
  if (differences.length === 1 && differences[0]!.key === undefined) {
    const isUnchanged = isSame(now, change.entry.data, now) || isSame(now, base.data, now)
    return isUnchanged ? setWhole(base.data) : refuse('it has changed since')
  }
  const { resets, amounts } = takenBack(
    differences,
    [base, change.entry, current!.entry],
    nodeId,
    refuse,
  )
  const patch = { op: 'patch', path } as const
  const changed = new Set([
    ...versionIn(current!.entry).fields.keys(),
    ...resets.map(({ key }) => key),
  ])
  const isTooMany = resets.length > MAX_OPERATIONS || changed.size > MAX_CHANGED_FIELDS
  const { writes, numbers } =
    resets.length > 0 && isTooMany
      ? setWhole(withResets(now, resets))
      : patchOf(path, resets, condition)
  // Nothing in the entry shows that the amounts were added already, so the key keeps anybody's second undo from adding
  // them again.
  if (amounts !== '{}')
    writes.push({
      ...patch,
      form: 'add',
      data: amounts,
      idempotencyKey: `undo\n${version}`,
      isKeyShared: true,
    })
  // A change that is undone already gets an empty patch, so that it is answered as any write.
  if (writes.length === 0) writes.push({ ...patch, form: 'json-patch', data: '[]' })
  return { writes, numbers }
}

function patchOf(path: string, resets: readonly Reset[], unchanged: Condition): Undo {
  const changes = resets.map(({ key, before }) =>
    operationOn(before === undefined ? 'remove' : 'add', key, before),
  )
  // `test` operations protect concurrent writes. Unlike a version precondition, they allow concurrent additions.
  const tests = resets.flatMap(({ key, now }) =>
    now === undefined ? [] : operationOn('test', key, now),
  )
  const hasRoom = tests.length + changes.length <= MAX_OPERATIONS
  const data = `[${[...(hasRoom ? tests : []), ...changes].join()}]`
  return {
    writes:
      resets.length === 0
        ? []
        : [{ op: 'patch', path, form: 'json-patch', data, ...(!hasRoom && unchanged) }],
    numbers: resets.flatMap(({ key, before }) => numbersIn(before, key)).map(dotted),
  }
}

function withResets(data: string, resets: readonly Reset[]): string {
  const tree = new FieldTree(data)
  for (const { key, before } of resets) tree.set(key, before)
  return tree.text
}

/** Finds the current version, the one that is sought, and the one before that which its writer has seen. */
async function versionsAround(sought: string, history: AsyncIterable<PathVersion>) {
  let [current, change]: (PathVersion | undefined)[] = []
  let hasGap = false
  for await (const each of history) {
    if (change !== undefined && each.precedesGap) hasGap = true
    if (each.kind === 'current') current = each
    if (change !== undefined && each.kind !== 'overruled')
      return { current, change, base: each.entry, hasGap }
    if (each.version === sought) change ??= each
  }
  return { current, change, base: undefined, hasGap }
}

/** Decides for each changed field how it gets its earlier value: by a JSON Patch, or for a counter by an addition. */
function takenBack(
  differences: readonly Difference[],
  [base, change, current]: readonly [Entry, Entry, Entry],
  nodeId: string,
  refuse: (why: string, mayRevert?: boolean) => never,
): { resets: Reset[]; amounts: string } {
  const [ofBase, ofChange, ofCurrent] = [base, change, current].map((entry) => {
    const version = versionIn(entry)
    return {
      setBy: (key: string) => lastAssignment(version, key),
      counts: new Set(countsOf(entry)),
    }
  })
  const set = differences.filter(({ key }) => !isWrite(ofChange!.setBy(key!), ofBase!.setBy(key!)))
  if (set.length === 0 && differences.length > 0)
    refuse('it only added to counters, so add the opposite instead')
  const { whole } = versionIn(change)
  const isFromPeer = (whole.author.via ?? whole.author.origin) !== nodeId
  const [values, amounts] = [new FieldTree(current.data), new FieldTree('{}')]
  const [resets, changed]: [Reset[], string[]] = [[], []]
  for (const { key: given, before, after } of set) {
    const key = given!
    const now = values.get(key)
    if (ofChange!.counts.has(key))
      refuse(`it both set and added to '${dotted(key)}', so set that field again`, true)
    const [from, to] = [after, before].map((text) => text && amountOf(text))
    const isCount = ofBase!.counts.has(key) || ofCurrent!.counts.has(key)
    // A peer sends only its latest version, so the counter may differ by additions that never were in this history.
    if (isCount && isFromPeer && isWrite(ofChange!.setBy(key), whole))
      refuse(
        `another node replaced it, and may have added to '${dotted(key)}' just before, so undo it there or patch what is wrong`,
        true,
      )
    if (
      isCount &&
      isWrite(ofCurrent!.setBy(key), ofChange!.setBy(key)) &&
      typeof from === 'bigint' &&
      typeof to === 'bigint'
    )
      amounts.set(key, amountText(to - from))
    else if (isSame(now, after, current.data!)) resets.push({ key, now, before })
    else if (!isSame(now, before, current.data!)) changed.push(dotted(key))
  }
  if (changed.length > 0) refuse(`${naming(changed)} changed again since, so undo that first`, true)
  return { resets, amounts: amounts.text }
}
