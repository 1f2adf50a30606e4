import { skerryError } from '../../core/errors.ts'

const MAX_CALLED = 10_000

/** Refuses the answer of another node than the one that was called, or one disk could count as two replicas. */
export class AnswerCheck {
  readonly #isStrict: boolean
  readonly #called = new Set<string>()

  /** @param isStrict false accepts any id but that of another peer, since programs may give peers their own names */
  constructor(isStrict: boolean) {
    this.#isStrict = isStrict
  }

  calling(id: string): void {
    if (this.#called.size >= MAX_CALLED) this.#called.clear()
    this.#called.add(id)
  }

  /**
   * @param node the id that the answer names; undefined for a server that names none
   * @throws SKERRY_EVENTS_WRONG_NODE
   */
  answered(id: string, node: string | undefined): void {
    if (node === undefined || node === id) return
    if (this.#isStrict || this.#called.has(node)) throw skerryError('EVENTS_WRONG_NODE', id, node)
  }
}
