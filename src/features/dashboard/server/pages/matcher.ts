import { skerryError } from '../../../../core/errors.ts'
import { matches } from '../../../../core/path.ts'
import { fieldsOf } from '../../../../core/query/fields.ts'
import { Hints } from '../../../../core/query/hints.ts'
import { Query } from '../../../../core/query/query.ts'
import { SCORE, SearchWord } from '../../../../core/query/search-word.ts'
import { MAX_ANALYSED_CHARACTERS, SearchedText } from '../../../../core/query/searched-text.ts'
import { folded } from '../../../../core/query/texts.ts'
import { wordsOf } from '../../../../core/query/tokenizer.ts'
import { invalidRange, whereOf } from '../../../../core/query/words.ts'
import { type SearchTerms, termsOf } from '../../search-terms.ts'
import { isIn } from '../sorted-paths.ts'
import type { Search } from './search.ts'

/** Only this many leading characters of a value are searched, so that a large one does not block the event loop. */
export const MAX_SEARCHED_CHARACTERS = 256 * 1024

const MAX_FILTER_CHARACTERS = 1100
const MAX_TERMS = 16

/** The number of characters that a search excerpt shows before the matching word. */
const EXCERPT_BEFORE = 30
const EXCERPT_AFTER = 70

const ESCAPES = /(?:\\u[\da-fA-F]{4}|\\["\\/bfnrt]){1,64}/g

/** Tests entries against the text of a search box. */
export class Matcher {
  readonly #hints: Hints
  #isPath = false
  readonly #terms: SearchTerms
  readonly #words: readonly SearchWord[]
  readonly #group: string
  readonly #query: Query

  /**
   * Parses a search.
   * @throws SKERRY_REQUEST_INVALID if too long, SKERRY_RANGE_INVALID for a bad condition
   */
  constructor({ filter, group }: Search) {
    this.#terms = termsOf(filter.slice(0, MAX_FILTER_CHARACTERS))
    this.#group = group
    if (
      filter.length > MAX_FILTER_CHARACTERS ||
      Object.values(this.#terms).flat().length > MAX_TERMS
    ) {
      const most = `${MAX_TERMS} terms and ${MAX_FILTER_CHARACTERS} characters`
      throw skerryError('REQUEST_INVALID', `a search has at most ${most}`)
    }
    this.#words = this.#terms.words.map(searchWordOf)
    const where = whereOf(this.#terms.conditions.map(({ text }) => text))
    this.#query = new Query({ where }, invalidRange)
    this.#hints = new Hints(this.#query)
  }

  /** True if the search has words or conditions, so that entry values must be read. Otherwise paths are enough. */
  get needsValues(): boolean {
    return this.#terms.words.length + this.#terms.conditions.length > 0
  }

  /** The hints on the conditions, from the entries tested so far. A condition that named a path needs none. */
  get hints(): string[] {
    return this.#isPath ? [] : this.#hints.texts()
  }

  /**
   * True if `path` matches all globs of the search. If the search is limited to a folder, the path must be in it.
   */
  covers(path: string): boolean {
    if (this.#group !== '' && !isIn(this.#group, path)) return false
    return this.#terms.globs.every((glob) => matches(glob, path))
  }

  /** True if the entry contains all words of the search, and meets all its conditions, such as `price<5`. */
  accepts(path: string, data: string): boolean {
    const { words, conditions } = this.#terms
    const text = words.length === 0 ? undefined : textOf(path, data)
    if (!this.#words.every((word) => word.isIn(text!))) return false
    // A path such as `user:42` looks like a condition.
    if (conditions.every((condition) => path.includes(condition.text))) return (this.#isPath = true)
    if (data.length > MAX_SEARCHED_CHARACTERS) return false
    const fields = fieldsOf({ path, data })
    this.#hints.see(fields)
    return this.#query.meets(fields)
  }

  /** Scores an accepted entry as a full-text search does. A term with punctuation counts as a part of a word. */
  score(path: string, data: string): number {
    const text = textOf(path, data)
    return this.#words.reduce((sum, word) => sum + (word.scoreIn(text) || SCORE.inside), 0)
  }

  /** Lists the words of a shown text that match only by their accents or a typo, so that they can be highlighted. */
  spellingsIn(shown: string): string[] {
    return this.#terms.words.flatMap(
      (word) => spellingOf(word, searched(shown).toLowerCase()) ?? [],
    )
  }

  /** Returns an excerpt of `data` around the first search word that does not occur in `path`. */
  excerpt(path: string, data: string): string | undefined {
    const word = this.#terms.words.find((one) => !path.toLowerCase().includes(one))
    if (word === undefined) return undefined
    const text = searched(data)
    const lower = text.toLowerCase()
    const at = lower.indexOf(spellingOf(word, lower) ?? word)
    return at === -1 ? undefined : text.slice(Math.max(0, at - EXCERPT_BEFORE), at + EXCERPT_AFTER)
  }
}

/** Makes a word match as in a full-text search. A `~` after its letters allows a typo. */
function searchWordOf(word: string): SearchWord {
  const typos = /^[\p{L}\p{M}]+~$/u.test(word)
  return new SearchWord(folded(typos ? word.slice(0, -1) : word), typos)
}

/** Finds the first word of a lower-case text that matches a search word; undefined if that occurs literally. */
function spellingOf(word: string, text: string): string | undefined {
  const sought = searchWordOf(word)
  if (text.includes(word)) return undefined
  const isMatch = (each: string) => sought.isIn(new SearchedText(folded(each)))
  return wordsOf(text).find(isMatch) ?? text.split(/[\s"]/).find(isMatch)
}

function textOf(path: string, data: string): SearchedText {
  const text = `${folded(path)}\n${folded(searched(data))}`
  // The signs of JSON and of paths end a word, or a field's name would be joined with its value.
  return new SearchedText(text, text.slice(0, MAX_ANALYSED_CHARACTERS).replace(/["/,:]/g, ' '))
}

/** Returns the searchable prefix of a JSON text. Decodes escapes, so that a search for `ë` finds `\u00eb`. */
function searched(data: string): string {
  const text = data.slice(0, MAX_SEARCHED_CHARACTERS)
  if (!text.includes('\\')) return text
  return text.replace(ESCAPES, (escapes) => JSON.parse(`"${escapes}"`) as string)
}
