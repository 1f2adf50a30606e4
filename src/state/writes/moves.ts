import type { Entry } from '../../core/entry.ts'
import { type SkerryError, skerryError } from '../../core/errors.ts'
import { lastSegment } from '../../core/path.ts'
import { MAX_BATCH_WRITES } from '../../core/protocol/requests.ts'
import type { TimeSlice } from '../../core/time-slice.ts'
import { isRecord } from '../../core/value.ts'
import type { EntryStore, Preceding, Write } from '../../store/entry-store.ts'
import { mayRound } from '../rules/exact.ts'
import { printSorted } from '../rules/print-sorted.ts'
import { hasHiddenParts, omitsHidden, printHiddenParts } from './hidden.ts'

// A batch that deletes an entry and creates one with its fields moves that entry. The caller has copied only what it
// could read, so the rest has to come from the deleted entry.

/** The most entries of a batch's globs that are compared. With so many that resemble new ones, a move is ambiguous. */
const MAX_LISTED_SOURCES = 2 * MAX_BATCH_WRITES

/** A `set` or a push. */
export interface Creation {
  readonly path: string
  readonly data: string
}

/** The entry that a move deletes, and its data as the caller reads it. */
export interface Source {
  readonly stored: Entry
  readonly shown: string
  /** The fields that permissions hide from the caller there, or may have hidden. Whether the entry has them must not show. */
  readonly hidden: readonly string[]
}

/** The source of a move. */
export interface Move extends Source {
  /** False if the creation has another id, or replaces a stored entry and changes a value. */
  readonly isEvident: boolean
}

/** A source and a creation that may be its move. */
interface Candidate {
  readonly source: Source
  readonly creation: Creation
  /** The index of the match in {@link MATCHES}. */
  readonly rank: number
  /** True if the creation has the values of all shown fields. */
  readonly hasValues: boolean
  /** True if it has the value of at least one. */
  readonly sharesValue: boolean
}

/** The printed fields of a source. */
interface ShownFields {
  readonly all: ReadonlyMap<string, string>
  /** Those that a move must copy. */
  readonly own: readonly (readonly [name: string, field: string])[]
}

/** The ways in which a creation can resemble a source, the most certain first. */
const MATCHES = ['id and values', 'id', 'values', 'values and more fields'] as const

const MOVE_UNCLEAR =
  "it hides fields, and can't tell which new entry gets them; keep the id, copy the entry unchanged and then patch it, or delete it in a separate write"

/** True if the caller's copy of the entry may lack something. */
export function mayLackParts({ stored, shown, hidden }: Source): boolean {
  return hidden.length > 0 || hasHiddenParts(stored.data!, shown)
}

export function moveError({ stored: { path }, hidden }: Source, why: string): SkerryError {
  return hidden.length > 0
    ? skerryError('FIELD_HIDDEN', path, why)
    : skerryError('FILTER_REFUSED', 'read', path, why)
}

/** Finds the moves of one batch. */
export class Moves {
  readonly #creations: readonly Creation[]
  readonly #show: (entry: Entry) => Source | undefined
  readonly #deleted = new Set<string>()
  #listed = 0
  #listedLoosely = 0
  #index: CreationIndex | undefined
  #commit: Preceding | undefined
  #paired = new Map<Creation, Source>()
  #ambiguous = new Map<Creation, Source>()
  /** The sets of stored entries that have the id of their source, but only some of its values. */
  #edits = new Set<Creation>()

  /** @param show returns an entry as the caller reads it; undefined if it is hidden */
  constructor(creations: readonly Creation[], show: (entry: Entry) => Source | undefined) {
    this.#creations = creations
    this.#show = show
  }

  noteDelete(path: string): void {
    this.#deleted.add(path)
  }

  /** Notes the deletes of a glob. They may be too many to read in the commit, so only those that resemble a move count. */
  async noteListed(deletes: readonly Write[], store: EntryStore, slice: TimeSlice): Promise<void> {
    for (const { path } of deletes) {
      if (this.#listed >= MAX_LISTED_SOURCES) return
      if (slice.isOver) await slice.next()
      const source = this.#toSource(store.readNow(path as string))
      if (!source) continue
      if (!this.#indexed.findCandidates(source).next().done) this.#listed++
      else if (this.#listedLoosely < MAX_LISTED_SOURCES && this.#hasLooseCopy(source))
        this.#listedLoosely++
      else continue
      this.noteDelete(path as string)
    }
  }

  /** Pairs the entries as they are before the first write of the batch. A repeated commit does that again. */
  readonly observe = (commit: Preceding): void => {
    if (commit === this.#commit) return
    this.#commit = commit
    this.#paired = new Map()
    this.#ambiguous = new Map()
    this.#edits = new Set()
    const sources = [...this.#deleted].flatMap((path) => this.#toSource(commit.read(path)) ?? [])
    const isExact = ({ stored, shown, hidden }: Source) =>
      shown === stored.data && hidden.length === 0 && !mayRound(shown)
    if (sources.every(isExact)) return
    const isNew = ({ path }: Creation) =>
      path.endsWith('*') || this.#deleted.has(path) || commit.read(path) === undefined
    const created = new Set(this.#creations.filter(isNew))
    // Pair the plain moves first, or entries with equal values would all be compared with each other.
    const copies = sources.flatMap((source) => this.#indexed.findCopiesWithId(source))
    this.#pairUnique(
      copies.filter(({ creation }) => created.has(creation)),
      MATCHES.indexOf('id and values'),
    )
    const unpaired = new Set(sources).difference(new Set(this.#paired.values()))
    const candidates = [...unpaired].flatMap((source) => [...this.#indexed.findCandidates(source)])
    const open = this.#pair(candidates.filter(({ creation }) => created.has(creation)))
    // The id alone does not tell a move onto a stored entry from an edit of that entry.
    const onto = candidates.filter(
      ({ creation, sharesValue }) => sharesValue && !created.has(creation),
    )
    this.#pair(onto)
    const edits = onto.filter(
      ({ creation, source, hasValues }) => !hasValues && this.#paired.get(creation) === source,
    )
    this.#edits = new Set(edits.map(({ creation }) => creation))
    const hiding = new Set(unpaired.values().filter(mayLackParts))
    for (const { source, creation } of open)
      if (hiding.has(source)) this.#ambiguous.set(creation, source)
    this.#doubtChangedCopy(
      hiding.difference(new Set(this.#paired.values())),
      created.difference(this.#paired),
    )
  }

  /**
   * Returns the entry that a creation moves, if any.
   * @throws SKERRY_FILTER_REFUSED, SKERRY_FIELD_HIDDEN if it may be the move of an entry with hidden fields, but need not be
   */
  findSource(creation: Creation): Move | undefined {
    const doubted = this.#ambiguous.get(creation)
    if (doubted !== undefined) throw moveError(doubted, MOVE_UNCLEAR)
    const source = this.#paired.get(creation)
    if (source === undefined) return undefined
    const hasId = lastSegment(source.stored.path) === lastSegment(creation.path)
    return { ...source, isEvident: hasId && !this.#edits.has(creation) }
  }

  /**
   * Looks for a new entry with another id and only some values of a deleted one. It may be that entry with a change,
   * or an unrelated one that must not get its hidden fields. One such entry refuses the batch.
   */
  #doubtChangedCopy(sources: ReadonlySet<Source>, creations: ReadonlySet<Creation>): void {
    const found = creations.size > 0 ? this.#indexed.findChangedCopy(sources, creations) : undefined
    if (found) this.#ambiguous.set(found.creation, found.source)
  }

  #hasLooseCopy(source: Source): boolean {
    return this.#indexed.sharesValue(source) && mayLackParts(source)
  }

  /** Pairs the candidates, the most certain first. Returns those that are left. */
  #pair(candidates: readonly Candidate[]): Candidate[] {
    let open = this.#withoutPaired(candidates)
    for (const rank of MATCHES.keys()) {
      this.#pairUnique(open, rank)
      open = this.#withoutPaired(open)
    }
    return open
  }

  /** Pairs each source and creation that have only each other up to a rank. */
  #pairUnique(candidates: readonly Candidate[], rank: number): void {
    // If entries are renumbered, a creation has the id of one source and the values of another.
    const copies = new Set(
      candidates.filter((each) => MATCHES[each.rank] === 'values').map(({ creation }) => creation),
    )
    const good = candidates.filter(
      (each) => each.rank <= rank && !(MATCHES[rank] === 'id' && copies.has(each.creation)),
    )
    const counts = new Map<Source | Creation, number>()
    for (const { source, creation } of good)
      for (const side of [source, creation]) counts.set(side, (counts.get(side) ?? 0) + 1)
    for (const { source, creation } of good)
      if (counts.get(source) === 1 && counts.get(creation) === 1) this.#paired.set(creation, source)
  }

  #withoutPaired(candidates: readonly Candidate[]): Candidate[] {
    const moved = new Set(this.#paired.values())
    return candidates.filter(
      ({ source, creation }) => !moved.has(source) && !this.#paired.has(creation),
    )
  }

  #toSource(stored: Entry | undefined): Source | undefined {
    return stored && this.#show(stored)
  }

  get #indexed(): CreationIndex {
    return (this.#index ??= new CreationIndex(this.#creations))
  }
}

/** Finds the creations that resemble an entry, without comparing it to all of them. */
class CreationIndex {
  readonly #fields = new Map<Creation, ReadonlyMap<string, string>>()
  readonly #byId: ReadonlyMap<string, readonly Creation[]>
  readonly #byField = new Map<string, Creation[]>()
  readonly #data = new Map<Creation, unknown>()
  readonly #shown = new WeakMap<Source, ShownFields>()

  constructor(creations: readonly Creation[]) {
    this.#byId = Map.groupBy(creations, ({ path }) => lastSegment(path))
    for (const creation of creations) {
      const fields = printFields(creation.data)
      this.#fields.set(creation, fields)
      for (const field of fields.values())
        if (!this.#byField.get(field)?.push(creation)) this.#byField.set(field, [creation])
    }
  }

  *findCandidates(source: Source): Generator<Candidate, void> {
    const id = lastSegment(source.stored.path)
    for (const creation of this.#byId.get(id) ?? []) yield* this.#compare(source, creation)
    for (const creation of findShortest(this.#listByValue(source)))
      if (lastSegment(creation.path) !== id) yield* this.#compare(source, creation)
  }

  /** Finds the candidates that have both the id and the values of a source. */
  findCopiesWithId(source: Source): Candidate[] {
    const namesakes = this.#byId.get(lastSegment(source.stored.path))
    if (namesakes === undefined) return []
    return findShortest([namesakes, ...this.#listByValue(source)])
      .flatMap((creation) => this.#compare(source, creation))
      .filter(({ rank }) => MATCHES[rank] === 'id and values')
  }

  /** True if any creation has the value of a shown field. */
  sharesValue(source: Source): boolean {
    return this.#printShown(source)
      .all.values()
      .some((field) => this.#byField.has(field))
  }

  /** Finds a creation with all shown fields of a source and some of their values, which lacks a hidden one. */
  findChangedCopy(
    sources: ReadonlySet<Source>,
    among: ReadonlySet<Creation>,
  ): Pick<Candidate, 'source' | 'creation'> | undefined {
    // Sources of one shape get the same answer for a value that they share, such as a status.
    const triedByShape = new Map<string, Set<string>>()
    for (const source of sources) {
      const { own } = this.#printShown(source)
      const shared = own.map(([, field]) => field).filter((field) => this.#byField.has(field))
      if (shared.length === 0) continue
      const names = own.map(([name]) => name)
      const stored: unknown = JSON.parse(source.stored.data!)
      const shown: unknown = JSON.parse(source.shown)
      const shape = JSON.stringify([names, source.hidden]) + printHiddenParts(stored, shown)
      const tried = triedByShape.getOrInsertComputed(shape, () => new Set())
      const isChangedCopy = (creation: Creation): boolean => {
        const fields = this.#fields.get(creation)!
        if (!names.every((name) => fields.has(name))) return false
        return (
          source.hidden.some((name) => !fields.has(name)) ||
          omitsHidden(stored, shown, this.#parse(creation))
        )
      }
      const untried = shared.filter((field) => !tried.has(field))
      const sharing = new Set(untried.flatMap((field) => this.#byField.get(field)!))
      const creation = sharing.intersection(among).values().find(isChangedCopy)
      if (creation) return { source, creation }
      for (const field of untried) tried.add(field)
    }
    return undefined
  }

  /** Returns the pair as a candidate, or nothing if the creation does not resemble the source. */
  #compare(source: Source, creation: Creation): Candidate[] {
    const { all, own } = this.#printShown(source)
    const fields = this.#fields.get(creation)!
    const hasValues = own.every(([name, field]) => fields.get(name) === field)
    const isNamesake = lastSegment(creation.path) === lastSegment(source.stored.path)
    const hasId = isNamesake && own.every(([name]) => fields.has(name))
    if (!hasValues && !hasId) return []
    const hasMore = fields.keys().some((name) => !all.has(name))
    // Any entry has all fields of one that shows none.
    if (hasMore && own.length === 0) return []
    const byValues = hasMore ? 'values and more fields' : 'values'
    const match = hasId ? (hasValues ? 'id and values' : 'id') : byValues
    const sharesValue = hasValues || own.some(([name, field]) => fields.get(name) === field)
    return [{ source, creation, rank: MATCHES.indexOf(match), hasValues, sharesValue }]
  }

  /** Lists, for each field of a source, the creations that have its value. */
  #listByValue(source: Source): Creation[][] {
    return this.#printShown(source).own.map(([, field]) => this.#byField.get(field) ?? [])
  }

  #printShown(source: Source): ShownFields {
    return this.#shown.getOrInsertComputed(source, () => {
      const all = printFields(source.shown)
      return { all, own: withoutComputed(all, source) }
    })
  }

  #parse(creation: Creation): unknown {
    return this.#data.getOrInsertComputed(creation, ({ data }) => JSON.parse(data))
  }
}

function findShortest(lists: readonly (readonly Creation[])[]): readonly Creation[] {
  return lists.reduce((a, b) => (b.length < a.length ? b : a), lists[0] ?? [])
}

/** Leaves out the fields that read filters add, which a move need not copy, unless they show no others. */
function withoutComputed(fields: Map<string, string>, { stored, shown }: Source) {
  const names = stored.data === shown ? fields : printFields(stored.data!)
  const own = [...fields].filter(([name]) => names.has(name))
  return own.length > 0 ? own : [...fields]
}

/** Prints each field with its name, whatever the order within it. Other data than an object counts as one field. */
function printFields(json: string): Map<string, string> {
  const data: unknown = JSON.parse(json)
  const fields = isRecord(data) ? Object.entries(data) : [['', data] as const]
  return new Map(fields.map((field) => [field[0], printSorted(field)]))
}
