import { includes, MAX_NATIVE_SEARCH } from './search.ts'
import type { SearchedText } from './searched-text.ts'
import { normalised } from './spelling.ts'
import { hasDigit, isInsideWord } from './tokenizer.ts'

/** The scores of a query word by where it is found. */
export const SCORE = { whole: 8, start: 6, inside: 4, typo: 2, none: 0 } as const

const MIN_TYPO_LETTERS = 5

/** The most occurrences of a word that are scored in a long text. */
const MAX_OCCURRENCES = 1000

/** A match in another spelling scores just below the same match as typed. */
export const VARIANT_PENALTY = 1

/** One folded word of a full-text search. It is sought as typed too, so that normalising only adds matches. */
export class SearchWord {
  readonly typed: Spelling
  /** The normalised spelling; `typed` itself if that is the same. */
  readonly usual: Spelling

  constructor(text: string, typos: boolean) {
    const usual = normalised(text) || text
    this.typed = new Spelling(text, typos)
    this.usual = usual === text ? this.typed : new Spelling(usual, typos)
  }

  isIn(searched: SearchedText): boolean {
    return includes(searched.text, this.typed.text) || this.scoreIn(searched) > SCORE.none
  }

  scoreIn(searched: SearchedText): number {
    const { typed, usual } = this
    const { text } = searched
    let score: number = SCORE.none
    if (typed.mayBeIn(text)) {
      score = typed.scoreIn(searched.words)
      if (score === SCORE.whole) return score
      if (searched.isCut) score = Math.max(score, typed.scoreInLong(text))
    }
    if (usual !== typed && usual.mayBeIn(text))
      score = Math.max(score, usual.scoreIn(searched.words) - VARIANT_PENALTY)
    if (usual.mayBeIn(searched.variants))
      score = Math.max(score, usual.scoreIn(searched.variantWords) - VARIANT_PENALTY)
    return score
  }
}

/** One spelling of a sought word. */
export class Spelling {
  readonly text: string
  /** The code points of the word, and the rest of the word from each on. Empty if it allows no typo. */
  readonly #letters: readonly string[] = []
  readonly #rests: readonly string[] = []
  /** Every match has one of these parts. No typo changes both sides of the middle letter. */
  readonly #parts: readonly string[]

  constructor(text: string, typos: boolean) {
    const letters = Array.from(text)
    this.text = text
    this.#parts = [text]
    if (!typos || letters.length < MIN_TYPO_LETTERS || hasDigit(text)) return
    const middle = letters.length >> 1
    this.#letters = letters
    this.#rests = [...letters, ''].map((_, at) => letters.slice(at).join(''))
    this.#parts = [letters.slice(0, middle).join(''), this.#rests[middle + 1]!]
  }

  /** A quick test that passes for each folded text with a match. Without typos, it passes for no other. */
  mayBeIn(text: string): boolean {
    for (const part of this.#parts) if (includes(text, part)) return true
    return false
  }

  /** Scores the best match among words that each have a space before and after them. */
  scoreIn(words: string): number {
    const { text } = this
    if (includes(words, text)) {
      if (!includes(words, ` ${text}`)) return SCORE.inside
      return includes(words, ` ${text} `) ? SCORE.whole : SCORE.start
    }
    if (this.#letters.length === 0) return SCORE.none
    for (let at = 1; at < words.length; at = words.indexOf(' ', at) + 1)
      if (this.#isMistypedAt(words, at)) return SCORE.typo
    return SCORE.none
  }

  /** Scores the best match in a folded text that is too long to split into words. Allows no typo. */
  scoreInLong(long: string): number {
    const { text } = this
    if (!includes(long, text)) return SCORE.none
    let score: number = SCORE.inside
    for (
      let at = -1, left = text.length > MAX_NATIVE_SEARCH ? 0 : MAX_OCCURRENCES;
      left > 0;
      left--
    ) {
      at = long.indexOf(text, at + 1)
      if (at === -1) break
      if (isInsideWord(long, at)) continue
      if (!isInsideWord(long, at + text.length)) return SCORE.whole
      score = SCORE.start
    }
    return score
  }

  /** True if the word at `at` begins with this one, but for an extra, wrong, missing or swapped letter. */
  #isMistypedAt(words: string, at: number): boolean {
    const letters = this.#letters
    const rests = this.#rests
    let same = 0
    while (words.codePointAt(at) === letters[same]!.codePointAt(0)) at += letters[same++]!.length
    if (words.startsWith(rests[same + 1]!, at)) return true
    if (words[at] === ' ') return false
    const next = at + (words.codePointAt(at)! > 0xffff ? 2 : 1)
    if (words.startsWith(rests[same + 1]!, next) || words.startsWith(rests[same]!, next))
      return true
    return (
      words.startsWith(letters[same + 1]!, at) &&
      words.startsWith(letters[same]! + rests[same + 2]!, next)
    )
  }
}
