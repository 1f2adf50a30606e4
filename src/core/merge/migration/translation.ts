import type { Migrations } from '../../migration.ts'
import { intersect } from '../../path.ts'
import { isRecord } from '../../value.ts'
import { FieldTree, isObject, keyOf } from '../rule/tree.ts'
import { Conversion } from './conversion.ts'
import { fieldKey, parseMigrations, type Step, stepsAt, touches } from './steps.ts'

// Applies the rule to data without merge metadata. The client loads this file on demand.

// Only the order of these two writes matters, with room for a derived write between them.
const EARLIER = { created: 0n, stamp: 1n, author: { origin: '' } }
const PATCH = { assignment: { stamp: 3n, author: { origin: '' }, knew: 0n } }

/**
 * Completes the data that a write leaves.
 * @param patched the keys of the fields that a patch names; undefined if the write replaces the entry
 */
export function translate(data: string, steps: readonly Step[], patched?: readonly string[]) {
  const fields = new Map(patched?.map((key) => [key, PATCH]))
  const reached = !isObject(data) ? [] : patched ? reachedBy(patched, steps) : steps
  if (reached.length === 0) return { data, oldFields: [], ambiguous: [], kept: [] }
  const result = new Conversion(
    { whole: EARLIER, fields, object: data },
    reached,
    patched !== undefined,
  )
  return {
    data: result.assigned.size === 0 ? data : result.values.text,
    /** The steps whose old field the write has changed. */
    oldFields: [...result.oldWrites.keys()],
    ambiguous: [...result.ambiguous],
    /** The fields that the patch must write even if they are unchanged, or a merge would apply the first row. */
    kept: result.hasKeptValue
      ? [...result.assigned].flatMap(([key, write]) => (write === PATCH.assignment ? key : []))
      : [],
  }
}

/** Lists the steps of the patched fields, with their chains. The fields of other steps must keep their timestamps. */
function reachedBy(patched: readonly string[], steps: readonly Step[]): Step[] {
  const reached = new Set(steps.filter((step) => patched.some((key) => touches(step, key))))
  for (const { from, to } of reached)
    for (const step of steps) if (step.from === to || step.to === from) reached.add(step)
  return steps.filter((step) => reached.has(step))
}

/** Puts back the fields that a write filter has dropped as unknown, which shows in its dropping their checksums. */
export function withPairsKept(given: string, filtered: string, steps: readonly Step[]): string {
  if (given === filtered || !isObject(filtered)) return filtered
  const [before, after] = [new FieldTree(given), new FieldTree(filtered)]
  const isDropped = (key: string) => before.has(key) && !after.has(key)
  // A filter that drops a value under all of its names does not want it stored.
  const isRemovedOnPurpose = ({ to }: Step) => {
    const names = reachedBy([to], steps).flatMap((step) => [step.from!, step.to])
    return names.some(isDropped) && !names.some((key) => after.has(key))
  }
  const dropped = steps
    .filter(({ from, checksums }) => from !== undefined && isDropped(checksums))
    .filter((step) => !isRemovedOnPurpose(step))
    .flatMap(({ from, to, checksums }) => [from!, to, checksums].filter(isDropped))
  for (const key of dropped) after.set(key, before.get(key))
  return dropped.length === 0 ? filtered : after.text
}

/** Translates the entries that a device shows. */
export class Translator {
  readonly #steps: ReturnType<typeof parseMigrations>
  readonly #listHidden: (path: string) => readonly string[]

  /** @param listHidden lists the fields that permissions hide at a path. A default must not stand in for them. */
  constructor(
    migrations: Migrations,
    refuse: (why: string) => never,
    listHidden: (path: string) => readonly string[] = () => [],
  ) {
    this.#steps = parseMigrations(migrations, refuse)
    this.#listHidden = listHidden
  }

  covers(path: string): boolean {
    return stepsAt(this.#steps, path) !== undefined
  }

  /** False if no translation changes this field of a glob's entries, nor the outermost one that contains it. */
  mayChange(glob: string, field: string): boolean {
    const key = fieldKey(field).split('\n')[0]!
    const changes = (step: Step) => touches(step, key) || step.checksums === key
    return [...this.#steps].some(
      ([pattern, steps]) => intersect(pattern, glob) && steps.some(changes),
    )
  }

  /**
   * Returns `entry` itself if it needs no translation.
   * @param patch the merge patch that has led to the entry's data
   */
  translate<T extends { path: string; data: string | null }>(entry: T, patch?: unknown): T {
    const steps = stepsAt(this.#steps, entry.path)
    if (steps === undefined || entry.data === null) return entry
    const hidden = this.#listHidden(entry.path).map((name) => keyOf(name))
    const shown = steps.filter((step) => !hidden.some((key) => touches(step, key)))
    const { data } = translate(entry.data, shown, isRecord(patch) ? keysIn(patch) : undefined)
    return data === entry.data ? entry : { ...entry, data }
  }
}

function keysIn(patch: object, outer?: string): string[] {
  return Object.entries(patch).flatMap(([name, value]) =>
    isRecord(value) ? keysIn(value, keyOf(name, outer)) : keyOf(name, outer),
  )
}
