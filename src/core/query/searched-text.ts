import { joined } from './joining.ts'
import { normalised } from './spelling.ts'
import { isInsideWord, spaced } from './tokenizer.ts'

/** Only so much of a text is split into words, which bounds time and memory. The rest is searched as by `contains`. */
export const MAX_ANALYSED_CHARACTERS = 65_536

/** A folded text in the forms that a search compares. Each is made on demand. */
export class SearchedText {
  readonly text: string
  readonly #analysed: string
  #normalised: string | undefined
  #variants: string | undefined
  #words: string | undefined
  #variantWords: string | undefined

  /** @param analysed the part of the text that is split into words */
  constructor(text: string, analysed = text.slice(0, MAX_ANALYSED_CHARACTERS)) {
    this.text = text
    this.#analysed = analysed
  }

  get isCut(): boolean {
    return this.#analysed.length < this.text.length
  }

  /** The other spellings of the text: normalised, and without punctuation. Empty if there are none. */
  get variants(): string {
    if (this.#variants !== undefined) return this.#variants
    const usual = (this.#normalised ??= normalised(this.#analysed))
    const compact = joined(usual)
    return (this.#variants =
      (usual === this.#analysed ? '' : `${usual} `) + (compact === usual ? '' : compact))
  }

  /** The words, with spaces before and after each. */
  get words(): string {
    return (this.#words ??= spaced(this.#analysed))
  }

  get variantWords(): string {
    return (this.#variantWords ??= spaced(this.variants))
  }

  /** True if the text has a normalised phrase with its order and punctuation, and not as a part of longer words. */
  hasPhrase(phrase: string): boolean {
    const text = withSingleSpaces((this.#normalised ??= normalised(this.#analysed)))
    for (let at = text.indexOf(phrase); at !== -1; at = text.indexOf(phrase, at + 1))
      if (!isInsideWord(text, at) && !isInsideWord(text, at + phrase.length)) return true
    return false
  }
}

export function withSingleSpaces(text: string): string {
  return text.replace(/ {2,}/g, ' ').trim()
}
