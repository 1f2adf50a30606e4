import { isObject } from '../value.ts'
import { canonical } from './canonical.ts'
import { isField } from './field-name.ts'
import type { Fields, Key } from './key.ts'
import type { SearchOptions } from './options.ts'
import { SCORE, SearchWord, VARIANT_PENALTY } from './search-word.ts'
import { SearchedText, withSingleSpaces } from './searched-text.ts'
import { normalised } from './spelling.ts'
import { folded } from './texts.ts'
import { wordsOf } from './tokenizer.ts'

const MAX_CHARACTERS = 256
const MAX_WORDS = 16
const MAX_FIELDS = 8

/** Longer texts rank as if they had this length, so that a rank is a small integer. */
const MAX_RANKED_LENGTH = 2 ** 20 - 1

/** Is subtracted from the rank of an entry that has the exact text. It exceeds all ranks, so the result is negative. */
export const PHRASE_BONUS = MAX_WORDS * SCORE.whole * MAX_FIELDS * (MAX_RANKED_LENGTH + 1)

/**
 * The rule of a full-text search: which entries match, and their rank. Both depend on the entry and the query alone.
 * Statistics, as in BM25, would differ on a device with a part of the data, and reveal entries that permissions hide.
 */
export class TextSearch {
  /** The distinct words, longest first, since those rule out the most entries. */
  readonly words: readonly SearchWord[]
  /** The distinct fields, in their canonical spelling. */
  readonly fields: readonly string[]
  /** The same text for all searches with the same matches and ranks. */
  readonly signature: string
  /** The normalised text; undefined for a single word, whose score tells all. */
  readonly #phrase: string | undefined

  constructor(
    options: SearchOptions,
    refuse: (name: string, value: unknown, why: string) => never,
  ) {
    if (!isObject(options)) refuse('search', options, 'use an object with text and fields')
    const { text, fields, typos = false, ...others } = options
    for (const name of Object.keys(others)) refuse('search', name, 'use text, fields, typos')
    if (typeof text !== 'string' || text.length > MAX_CHARACTERS)
      refuse('search.text', text, `use a string of at most ${MAX_CHARACTERS} characters`)
    const count = Array.isArray(fields) ? fields.length : 0
    if (count === 0 || count > MAX_FIELDS || !Array.from(fields).every(isField))
      refuse('search.fields', fields, `list 1 to ${MAX_FIELDS} fields, such as name or maker.name`)
    if (typeof typos !== 'boolean') refuse('search.typos', typos, 'use true or false')
    const words = [...new Set(wordsOf(folded(text)))].sort().sort((a, b) => b.length - a.length)
    if (words.length > MAX_WORDS) refuse('search.text', text, `use at most ${MAX_WORDS} words`)
    this.words = words.map((word) => new SearchWord(word, typos))
    this.fields = [...new Set(fields.map(canonical))]
    const phrase = withSingleSpaces(normalised(folded(text)))
    this.#phrase = phrase === (wordsOf(phrase)[0] ?? phrase) ? undefined : phrase
    this.signature = JSON.stringify({ words, phrase, fields: this.fields, typos })
  }

  matches(fields: Fields): boolean {
    const texts = this.#textsOf(fields)
    return this.words.every((word) => texts.some((text) => word.isIn(text)))
  }

  /** Returns a number that is lower for a better match; undefined if the entry does not match. */
  rankOf(fields: Fields): number | undefined {
    const texts = this.#textsOf(fields)
    let [sum, best, worst] = [0, 0, Infinity]
    for (const word of this.words) {
      const match = Math.max(...texts.map((text, field) => matchOf(word.scoreIn(text), field)))
      if (scoreOf(match) === SCORE.none) return undefined
      sum += scoreOf(match)
      best = Math.max(best, match)
      worst = Math.min(worst, match)
    }
    const rank = rankFor(sum, best, texts[fieldOfMatch(best)]!.text.length)
    const hasPhrase =
      this.mayHavePhrase(worst) && texts.some((text) => text.hasPhrase(this.#phrase!))
    return hasPhrase ? rank - PHRASE_BONUS : rank
  }

  /** Judges by the worst match among the words, which an index knows. Only whole words make the exact text. */
  mayHavePhrase(worst: number): boolean {
    return this.#phrase !== undefined && scoreOf(worst) >= SCORE.whole - VARIANT_PENALTY
  }

  #textsOf(fields: Fields): SearchedText[] {
    return searchedValues(fields, this.fields).map((value) => new SearchedText(textOf(value)))
  }
}

/** Reads the folded text of each field, or its key if it has no text. */
export function searchedValues(fields: Fields, names: readonly string[]): Key[] {
  // Finds all fields in one pass over the data.
  fields(names[0]!, names)
  return names.map((name) => fields.whole!(name).folded ?? fields(name))
}

export function textOf(value: Key): string {
  return typeof value === 'string' ? value : ''
}

/** Packs a score and the position of its field into one byte, which is higher for a better match. */
export function matchOf(score: number, field: number): number {
  return score * MAX_FIELDS + (MAX_FIELDS - 1 - field)
}

export function scoreOf(match: number): number {
  return Math.floor(match / MAX_FIELDS)
}

export function fieldOfMatch(match: number): number {
  return MAX_FIELDS - 1 - (match % MAX_FIELDS)
}

/** Ranks by the sum of the scores, then by the field of the best match, then by the length of that field's text. */
export function rankFor(sum: number, best: number, length: number): number {
  const group = (MAX_WORDS * SCORE.whole - sum) * MAX_FIELDS + fieldOfMatch(best)
  return group * (MAX_RANKED_LENGTH + 1) + Math.min(length, MAX_RANKED_LENGTH)
}
