import { expect } from 'vitest'
import { compare } from '../../../src/core/entry.ts'
import type { MigrationStep } from '../../../src/index.ts'
import type { Random } from '../../../src/sim/random.ts'
import { PRIORITY, STATUS, STREET } from './scene.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'

// Three versions of an app, numbered from 0, and the promise of migrations: each entry ends as if all writes had been
// made in the newest shape, in the order of their timestamps.

export const PATHS = ['stops/1', 'stops/2', 'stops/3']
const FIELDS = ['done', 'status', 'state']

/** Both tables lose information, the first in both directions. */
const TABLES: unknown[][][] = [
  [...STATUS.values, ['yes', 'delivered']],
  [
    ['open', 'todo'],
    ['delivered', 'ok'],
    ['failed', 'bad'],
    ['failed', 'lost'],
  ],
]
const VALUES: unknown[][] = [
  [true, false, 'yes'],
  ['open', 'delivered', 'failed'],
  ['todo', 'ok', 'bad', 'lost'],
]

export type Stop = Record<string, unknown> & { place?: { street?: string; zip?: string } }
type Meaning = Partial<Record<'value' | 'street' | 'zip' | 'priority' | 'note' | 'sold', unknown>>

export interface AppWrite {
  readonly kind: 'set' | 'patch' | 'add' | 'delete'
  readonly body?: object
  readonly meaning?: Meaning
  /** The newest values that form rows with a patched one. Any may stay, unless {@link Model.acceptedOn} decides. */
  readonly keeps?: readonly unknown[] | undefined
}
export type MadeWrite = AppWrite & { readonly path: string; readonly stamp: bigint }

export function seeds(runs: number): number[] {
  return Array.from({ length: runCount(runs, { soak: 10 * runs }) }, (_, n) => firstSeed() + n)
}

export function stepsOf(version: number, retired = false): MigrationStep[] {
  const first = [{ ...STATUS, values: TABLES[0]!, retired }, { ...STREET, retired }, PRIORITY]
  return [first, [{ from: 'status', to: 'state', values: TABLES[1]! }]].slice(0, version).flat()
}

function agree(table: number, old: unknown, fresh: unknown): boolean {
  return (old ?? fresh) === undefined || TABLES[table]!.some(([a, b]) => a === old && b === fresh)
}

export class Model {
  readonly accepted: MadeWrite[] = []
  readonly #random: Random
  readonly #newest: number

  constructor(random: Random, newestVersion: number) {
    this.#random = random
    this.#newest = newestVersion
  }

  /** Makes a random write of an app that sees `seen`. */
  write(version: number, seen?: Stop): AppWrite {
    const random = this.#random
    const [x, field, text] = [random.next(), FIELDS[version]!, `s${random.below(99)}`]
    const value = random.chance(0.12) ? undefined : random.pick(VALUES[version]!)
    const patch = (body: object, meaning: Meaning): AppWrite => ({ kind: 'patch', body, meaning })
    const set = (body: object): AppWrite => ({
      kind: 'set',
      body,
      meaning: this.#meaning(version, body as Stop),
    })
    const street = (name: string | null, place = {}) =>
      version > 0 ? { place: { ...place, street: name } } : { address: name }
    if (!seen || x < 0.05) return set({ [field]: value, note: 0, ...street(text) })
    if (x < 0.4) {
      const keeps = TABLES.slice(version, this.#newest).reduce<unknown[]>(
        (olds, rows) => rows.filter(([old]) => olds.includes(old)).map(([, fresh]) => fresh),
        [value],
      )
      return { ...patch({ [field]: value ?? null }, { value: this.#lift(version, value) }), keeps }
    }
    if (x < 0.42) return patch(street(null), { street: undefined })
    if (x < 0.52) return patch(street(text), { street: text })
    if (x < 0.58 && version > 0)
      return random.pick([
        patch({ place: { zip: text } }, { zip: text }),
        patch({ place: null }, { zip: undefined, street: undefined }),
        patch({ priority: text }, { priority: text }),
      ])
    if (x < 0.7) return patch({ note: text }, { note: text })
    if (x < 0.76) return { kind: 'add', body: { sold: 1 } }
    if (x < 0.78) return { kind: 'delete' }
    if (x < 0.92) return set({ ...seen, [field]: value })
    return set({ ...seen, ...(x < 0.96 ? { note: text } : street(text, seen.place)) })
  }

  /** Gives a patch its exact meaning on a node of this version, which keeps a finer stored value that still fits. */
  acceptedOn<W extends AppWrite>(write: W, nodeVersion: number, stored: Stop = {}): W {
    if (!write.keeps) return write
    const [field, patched] = Object.entries(write.body as Stop)[0]!
    const known = FIELDS.slice(0, nodeVersion + 1).map((name) => [name, stored[name]] as const)
    const value = this.#lift(FIELDS.indexOf(field), patched ?? undefined, Object.fromEntries(known))
    return { ...write, keeps: undefined, meaning: { value } }
  }

  check(path: string, stop: Stop | undefined, isRetired: boolean): void {
    let wanted: Meaning | undefined
    const writes = this.accepted.filter((write) => write.path === path)
    const value = stop?.[FIELDS[this.#newest]!]
    let wasWritten = false
    for (const { kind, meaning, keeps } of writes.sort((a, b) => compare(a.stamp, b.stamp))) {
      wasWritten ||= meaning?.value === value
      const kept = wasWritten && keeps?.includes(value) ? { value } : undefined
      const change = kept ?? meaning ?? { sold: Number(wanted?.sold ?? 0) + 1 }
      wanted = kind === 'set' || kind === 'delete' ? meaning : wanted && { ...wanted, ...change }
    }
    const about = `${path} is ${JSON.stringify(stop)}`
    expect(
      stop && { ...this.#meaning(this.#newest, stop), priority: stop['priority'] },
      about,
    ).toEqual(wanted)
    if (stop === undefined) return
    const { done, status, state, address, place, _pair_status } = stop
    // A node without the step has set the old field, and a retired one has patched the new. Both values then stay.
    const isColliding =
      address && place?.street && address !== place.street && !stop['_pair_place_street']
    if (!isRetired) expect(agree(0, done, status) && address === place?.street, about).toBe(true)
    else if (!isColliding) expect(done ?? address ?? _pair_status, about).toBeUndefined()
    if (this.#newest > 1) expect(agree(1, status, state), about).toBe(true)
  }

  #meaning(version: number, stop: Stop): Meaning {
    const { address, place, priority = 'normal', note, sold } = stop
    const value = this.#lift(version, stop[FIELDS[version]!], stop)
    return {
      value,
      street: version > 0 ? place?.street : address,
      zip: place?.zip,
      priority,
      note,
      sold,
    }
  }

  /** Translates a value to the newest version. A finer value that the app has sent back stays, if it still fits. */
  #lift(version: number, value: unknown, sentBack: Stop = {}): unknown {
    if (version === this.#newest) return value
    const finer = sentBack[FIELDS[version + 1]!]
    const next = agree(version, value, finer)
      ? finer
      : TABLES[version]!.find(([old]) => old === value)?.[1]
    return this.#lift(version + 1, next, sentBack)
  }
}
