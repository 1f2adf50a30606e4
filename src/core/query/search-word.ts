import { includes } from './search.ts'
import { hasDigit, spaced } from './tokenizer.ts'

/** The scores of a query word by where it is found. */
export const SCORE = { whole: 4, start: 3, inside: 2, typo: 1, none: 0 } as const

const MIN_TYPO_LETTERS = 5

/** Typos are sought only this far into a text, since that takes a step for each of its words. */
export const MAX_TYPO_CHARACTERS = 65_536

/** One folded word of a full-text search. */
export class SearchWord {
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

  isIn(text: string): boolean {
    return (
      this.mayBeIn(text) && (this.#letters.length === 0 || this.scoreIn(spaced(text)) > SCORE.none)
    )
  }

  /** Scores the best match among words that each have a space before and after them. */
  scoreIn(words: string): number {
    const { text } = this
    if (includes(words, text)) {
      if (!includes(words, ` ${text}`)) return SCORE.inside
      return includes(words, ` ${text} `) ? SCORE.whole : SCORE.start
    }
    if (this.#letters.length === 0) return SCORE.none
    for (
      let at = 1;
      at < words.length && at <= MAX_TYPO_CHARACTERS;
      at = words.indexOf(' ', at) + 1
    )
      if (this.#isMistypedAt(words, at)) return SCORE.typo
    return SCORE.none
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
