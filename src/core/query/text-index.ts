import type { Job } from '../backlog.ts'
import { detached } from '../text.ts'
import { canonical } from './canonical.ts'
import { COMPOSITE, type Key, rankOf } from './key.ts'
import { type SearchWord, VARIANT_PENALTY } from './search-word.ts'
import { MAX_ANALYSED_CHARACTERS, SearchedText } from './searched-text.ts'
import {
  fieldOfMatch,
  matchOf,
  PHRASE_BONUS,
  rankFor,
  scoreOf,
  textOf,
  type TextSearch,
} from './text-search.ts'
import { wordsOf } from './tokenizer.ts'
import { Vocabulary } from './vocabulary.ts'

/** An entry with more text is a candidate for every search instead. That bounds the cost of a write. */
const MAX_INDEXED_CHARACTERS = MAX_ANALYSED_CHARACTERS

/** Sorts an entry whose words are not indexed before all others. */
const UNKNOWN_RANK = -PHRASE_BONUS - 1

/** A value of each type, by `rankOf`. */
const EXAMPLES: readonly Key[] = [undefined, null, false, 0, '', COMPOSITE]

/** After so many texts outside a narrower glob, a field is assumed to have text inside it too. */
const MAX_SKIPPED_TEXTS = 1000

/** The estimated memory of an entry besides its path and words. */
const ENTRY_BYTES = 100

/** The least weight of replaced entries that is worth a rebuild. */
const MIN_WASTE = 1024 * 1024

/** A `Map` fails at 2^24 keys. */
const MAX_KEYS = 12_000_000

const IDS_PER_STEP = 16_384

/** The entries that may match a search. */
export interface TextCandidates {
  readonly size: number
  /**
   * Sorted by `key` and path, on demand. That is the entry's rank, or if negative, the best rank that it can have.
   * Undefined allows a pause.
   */
  readonly ranked: Iterable<{ readonly path: string; readonly key: number } | undefined>
}

/**
 * An inverted index for full-text search, on nodes and devices. Each new text of an entry gets a new id, and nothing is
 * removed, so a search that pauses still sees one moment. The owner builds a new index once this one `isWasteful`.
 */
export class TextIndex {
  readonly fields: readonly string[]
  readonly #vocabularies: readonly Vocabulary[]
  /** For each field, the words that only the other spellings of its texts have. */
  readonly #variants: readonly Vocabulary[]
  readonly #ids = new Map<string, number>()
  readonly #paths: string[] = []
  /** The length of each field's text, by field and id. */
  readonly #lengths: readonly number[][]
  /** The `rankOf` each field's value, by field and id. */
  readonly #types: readonly number[][]
  /** For each id, the value of `#removals` after its removal; 0 while it is current. */
  readonly #removedAt: number[] = []
  readonly #unindexed = new Set<number>()
  #removals = 0
  #entryBytes = 0
  #weight = 0
  #waste = 0

  constructor(fields: readonly string[]) {
    this.fields = [...new Set(fields.map(canonical))]
    this.#vocabularies = this.fields.map(() => new Vocabulary())
    this.#variants = this.fields.map(() => new Vocabulary())
    this.#types = this.fields.map(() => [])
    this.#lengths = this.fields.map(() => [])
  }

  get size(): number {
    return this.#ids.size
  }

  /** The estimated memory; infinite if the index can't grow much further. */
  get bytes(): number {
    const all = [...this.#vocabularies, ...this.#variants]
    if (this.size > MAX_KEYS || all.some(({ size }) => size > MAX_KEYS)) return Infinity
    return all.reduce((sum, { bytes }) => sum + bytes, this.#entryBytes)
  }

  /** True if most of the index describes texts that were replaced or deleted. */
  get isWasteful(): boolean {
    return this.#waste > Math.max(MIN_WASTE, this.#weight / 2)
  }

  serves({ fields }: TextSearch): boolean {
    return fields.every((field) => this.fields.includes(field))
  }

  /** @param values the result of `searchedValues`; undefined removes the entry */
  set(path: string, values: readonly Key[] | undefined): void {
    const old = this.#ids.get(path)
    if (old !== undefined) {
      this.#removedAt[old] = ++this.#removals
      this.#waste += this.#weightOf(old)
      this.#unindexed.delete(old)
    }
    if (values === undefined) return void this.#ids.delete(path)
    const id = this.#paths.push(old === undefined ? detached(path) : this.#paths[old]!) - 1
    this.#ids.set(this.#paths[id]!, id)
    this.#removedAt.push(0)
    const texts = values.map(textOf)
    const isLong = texts.reduce((sum, { length }) => sum + length, 0) > MAX_INDEXED_CHARACTERS
    if (isLong) this.#unindexed.add(id)
    texts.forEach((text, field) => {
      this.#lengths[field]!.push(isLong ? 0 : text.length)
      this.#types[field]!.push(rankOf(values[field]))
      if (!isLong) this.#addWords(text, field, id)
    })
    this.#entryBytes += ENTRY_BYTES + path.length
    this.#weight += this.#weightOf(id)
  }

  #addWords(text: string, field: number, id: number): void {
    const [words, { variants }] = [wordsOf(text), new SearchedText(text)]
    for (const word of words) this.#vocabularies[field]!.add(word, id)
    if (variants === '') return
    const written = new Set(words)
    for (const word of wordsOf(variants))
      if (!written.has(word)) this.#variants[field]!.add(word, id)
  }

  /** Returns a value of each type that the accepted entries have in a field, or only a text if one of them has text. */
  examples(field: string, accepts: (path: string) => boolean = () => true): Key[] {
    const types = this.#types[this.fields.indexOf(field)]!
    const isFound = EXAMPLES.map(() => false)
    for (let id = 0, skipped = 0; id < types.length; id++) {
      const type = types[id]!
      if (isFound[type] || this.#removedAt[id] !== 0) continue
      isFound[type] = accepts(this.#paths[id]!)
      if (EXAMPLES[type] === '' && (isFound[type] || ++skipped > MAX_SKIPPED_TEXTS)) return ['']
    }
    return EXAMPLES.filter((_, type) => isFound[type])
  }

  /**
   * Finds the candidates of a search with at least one word, as they are when the job starts.
   * @param among leaves out all other paths
   * @param accepts leaves out the paths that it refuses
   */
  *find(
    search: TextSearch,
    among?: readonly string[],
    accepts?: (path: string) => boolean,
  ): Job<TextCandidates> {
    const [paths, removedAt, removals] = [this.#paths, this.#removedAt, this.#removals]
    const ids = [...this.#unindexed].filter((id) => accepts?.(paths[id]!) !== false)
    const ranks = ids.map(() => UNKNOWN_RANK)
    const columns = search.fields.map((field) => this.fields.indexOf(field))
    const { hits, matchesByWord } = yield* this.#intersect(search, columns, among)
    const rank = (id: number): void => {
      const isRemoved = removedAt[id] !== 0 && removedAt[id]! <= removals
      if (isRemoved || accepts?.(paths[id]!) === false) return
      let sum = 0
      let best = 0
      let worst = 0xff
      for (const matches of matchesByWord) {
        sum += scoreOf(matches[id]!)
        best = Math.max(best, matches[id]!)
        worst = Math.min(worst, matches[id]!)
      }
      ids.push(id)
      const bonus = search.mayHavePhrase(worst) ? PHRASE_BONUS : 0
      ranks.push(rankFor(sum, best, this.#lengths[columns[fieldOfMatch(best)]!]![id]!) - bonus)
    }
    for (let from = 0; from < hits.length; from += IDS_PER_STEP)
      yield hits.slice(from, from + IDS_PER_STEP).forEach(rank)
    return { size: ids.length, ranked: heapSorted(ids, ranks, paths) }
  }

  /** Finds the ids that have all words, and for each word its best match by id. */
  *#intersect({ words }: TextSearch, columns: readonly number[], among?: readonly string[]) {
    const count = this.#paths.length
    const allowed = among && new Uint8Array(count)
    for (const path of among ?? []) if (this.#ids.has(path)) allowed![this.#ids.get(path)!] = 1
    const matchesByWord: Uint8Array[] = []
    const hits: number[] = []
    for (const word of words) {
      const earlier = matchesByWord.at(-1) ?? allowed
      const matches = new Uint8Array(count)
      hits.length = 0
      for (const [field, column] of columns.entries())
        yield* this.#lookUp(word, column, (ids, score) => {
          const match = matchOf(score, field)
          for (let at = 0; at < ids.length && ids[at]! < count; at++) {
            const id = ids[at]!
            if (earlier?.[id] === 0) continue
            if (matches[id] === 0) hits.push(id)
            if (matches[id]! < match) matches[id] = match
          }
        })
      matchesByWord.push(matches)
      if (hits.length === 0) break
    }
    return { hits, matchesByWord }
  }

  /** Makes the same comparisons as `SearchWord.scoreIn`. */
  *#lookUp(
    { typed, usual }: SearchWord,
    column: number,
    visit: (ids: readonly number[], score: number) => void,
  ): Job {
    const visitVariant: typeof visit = (ids, score) => visit(ids, score - VARIANT_PENALTY)
    yield* this.#vocabularies[column]!.find(typed, visit)
    if (usual !== typed) yield* this.#vocabularies[column]!.find(usual, visitVariant)
    yield* this.#variants[column]!.find(usual, visitVariant)
  }

  #weightOf(id: number): number {
    return this.#lengths.reduce((sum, lengths) => sum + lengths[id]!, ENTRY_BYTES)
  }
}

/** Sorts by a binary heap, so that the best few of many cost linear time. Reorders `ids` and `ranks` together. */
function* heapSorted(ids: number[], ranks: number[], paths: readonly string[]) {
  let size = ids.length
  const precedes = (at: number, rank: number, id: number): boolean =>
    ranks[at] === rank ? paths[ids[at]!]! < paths[id]! : ranks[at]! < rank
  const sink = (at: number, rank: number, id: number): void => {
    for (let child = 2 * at + 1; child < size; at = child, child = 2 * at + 1) {
      if (child + 1 < size && precedes(child + 1, ranks[child]!, ids[child]!)) child++
      if (!precedes(child, rank, id)) break
      ids[at] = ids[child]!
      ranks[at] = ranks[child]!
    }
    ids[at] = id
    ranks[at] = rank
  }
  for (let at = (size >> 1) - 1; at >= 0; at--) {
    sink(at, ranks[at]!, ids[at]!)
    if (at % IDS_PER_STEP === 0) yield undefined
  }
  while (size-- > 0) {
    yield { path: paths[ids[0]!]!, key: ranks[0]! }
    sink(0, ranks[size]!, ids[size]!)
  }
}
