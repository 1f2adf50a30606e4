import { isGlob } from '../../core/path.ts'

/** The terms of a search box. An entry is found if it meets all of them. */
export interface SearchTerms {
  /** Lower-case words; each must occur in the path or the value. */
  readonly words: readonly string[]
  readonly globs: readonly string[]
  /** Conditions in the syntax of the list parameter `where`, such as `stock<5`. */
  readonly conditions: readonly { readonly field: string; readonly text: string }[]
}

/** Matches a search condition such as `price<5` or `name:ada`, but not a URL such as `https://host`. */
const CONDITION =
  /([\p{L}_][\p{L}\p{N}_.-]*|"[^"]*")(?: ?(?:!=|<>|[<>=]=?) ?(?!=)|:(?!\/))(?:"[^"]*"|[^\s"])+/u

const TERM = new RegExp(String.raw`${CONDITION.source}|"([^"]*)"?|\S+`, 'gu')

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
