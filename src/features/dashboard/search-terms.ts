import { isGlob } from '../../core/path.ts'
import { SearchWord } from '../../core/query/search-word.ts'
import { folded } from '../../core/query/texts.ts'

/** The terms of a search box. An entry is found if it meets all of them. */
export interface SearchTerms {
  /** Lower-case words; each must occur in the path or the value. See {@link searchWordOf}. */
  readonly words: readonly string[]
  readonly globs: readonly string[]
  /** Conditions in the syntax of the list parameter `where`, such as `stock<5`. */
  readonly conditions: readonly { readonly field: string; readonly text: string }[]
}

/** Matches a search condition such as `price<5` or `name:ada`, but not a URL such as `https://host`. */
const CONDITION =
  /([\p{L}_][\p{L}\p{N}_.-]*|"[^"]*")(?: ?(?:!=|<>|[<>=]=?) ?(?!=)|:(?!\/))(?:"[^"]*"|[^\s"])+/u

const TERM = new RegExp(String.raw`${CONDITION.source}|"([^"]*)"?|\S+`, 'gu')

/** Makes a word match as in a full-text search. A `~` after its letters allows a typo. */
export function searchWordOf(word: string): SearchWord {
  const typos = /^[\p{L}\p{M}]+~$/u.test(word)
  return new SearchWord(folded(typos ? word.slice(0, -1) : word), typos)
}

/** Yields the places of a search word in a text: first the literal ones, then whole words that match otherwise. */
export function* hitsIn(text: string, word: string): Generator<[start: number, end: number]> {
  const literal = new RegExp(word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'giu')
  for (const { 0: hit, index } of text.matchAll(literal)) yield [index, index + hit.length]
  const sought = searchWordOf(word)
  for (const { 0: hit, index } of text.matchAll(/[\p{L}\p{N}\p{M}]+/gu))
    if (sought.isIn(folded(hit)) && hit.search(literal) === -1) yield [index, index + hit.length]
}

export function hasHit(text: string, word: string): boolean {
  return searchWordOf(word).isIn(folded(text))
}

/** Splits a text such as `prices/* dark "250 g" price<5` into its terms. */
export function termsOf(search: string): SearchTerms {
  const words: string[] = []
  const globs: string[] = []
  const conditions = []
  for (const [text, field, phrase] of search.matchAll(TERM)) {
    if (field !== undefined) conditions.push({ field, text })
    else if (phrase === undefined && isGlob(text)) globs.push(text)
    else if (phrase !== '') words.push((phrase ?? text).toLowerCase())
  }
  return { words, globs, conditions }
}
