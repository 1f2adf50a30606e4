import { type Entry, entryJson, stampOf } from '../../core/entry.ts'
import { skerryError } from '../../core/errors.ts'
import { DEPTH, MAX_QUESTIONS, type Question } from '../../core/hash-tree.ts'
import { matches } from '../../core/path.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import type { State } from '../../state/state.ts'
import { readDelivery } from '../../state/writes/client-write.ts'
import { previewed } from '../../state/writes/preview.ts'
import type { Store } from '../../store/store.ts'
import type { Principal } from '../access/access.ts'

// The requests by which a device keeps its copy of the data right.

const MAX_OWN_WRITES = 100

const BRANCH = new RegExp(`^[0-7]{0,${DEPTH}}$`)

/**
 * Parses the data of a request `compare`, which is valid JSON or empty.
 * @throws SKERRY_LIVE_MESSAGE_INVALID
 */
export function questionsIn(data: string): Question[] {
  const given: unknown = data !== '' && data.length <= 32 * MAX_QUESTIONS && JSON.parse(data)
  if (Array.isArray(given) && given.length <= MAX_QUESTIONS && given.every(isQuestion)) return given
  const why = `compare takes up to ${MAX_QUESTIONS} pairs of a branch and a count`
  throw skerryError('LIVE_MESSAGE_INVALID', why)
}

function isQuestion(given: unknown): given is Question {
  const [branch, count] = Array.isArray(given) ? (given as unknown[]) : []
  return typeof branch === 'string' && BRANCH.test(branch) && Number.isSafeInteger(count)
}

interface Asker {
  readonly state: State
  readonly store: Store
  readonly principal: Principal
}

/**
 * Tells a device which of its writes, confirmed by another node, the entry lacks, and what it will show with them.
 * @returns members of a JSON object, each with a comma after it
 * @throws SKERRY_LIVE_MESSAGE_INVALID, SKERRY_JSON_INVALID
 */
async function ownJson(
  { state, store, principal }: Asker,
  shown: Entry,
  own: string,
): Promise<string> {
  const { path } = shown
  const { env, rules } = state.parts
  // Made-up writes would tell how a count has changed. One who may write can learn that by real ones too.
  if (own === '' || !principal.may('write', path) || !rules.isOpen(path, 'write')) return ''
  const writes = readDelivery(own).flat()
  if (writes.length > MAX_OWN_WRITES || writes.some(({ data }) => data === '')) {
    throw skerryError('LIVE_MESSAGE_INVALID', `get takes up to ${MAX_OWN_WRITES} writes with data`)
  }
  const stored = rules.reader(path) ? await store.read(path) : shown
  if (stored === undefined || writes.length === 0) return ''
  const { lacks, data } = (await previewed(stored, shown.data!, writes, new TimeSlice(env))) ?? {}
  if (lacks === undefined) return ''
  return `"lacks":[${lacks.join()}],${data === null ? '' : `"withOwn":${data},`}`
}

/**
 * Answers a device's `get`. For a missing entry, the stamps of its tombstone and of the newest purged tombstone tell
 * the device whether its version was deleted, or has not reached this node yet.
 * @param entry what a reader sees at the path
 * @param own the `data` of the request
 */
export async function checkedJson(
  asker: Asker,
  path: string,
  entry: Entry | undefined,
  own: string,
): Promise<string> {
  const { state, store } = asker
  const filter = state.parts.rules.reader(path)
  if (entry !== undefined) {
    const listed = filter?.isListed(entry) ? '"listFiltered":true,' : ''
    return `{${listed}${await ownJson(asker, entry, own)}${entryJson(entry).slice(1)}`
  }
  // Stamps would reveal the entries that a read filter hides.
  if (filter !== undefined) return 'null'
  const newest = await store.newest(path)
  let purged = 0n
  for (const { key, stamp } of store.horizons())
    if (stamp > purged && matches(key, path)) purged = stamp
  return `{"deleted":${newest?.data === null ? stampOf(newest) : 0},"purged":${purged}}`
}
