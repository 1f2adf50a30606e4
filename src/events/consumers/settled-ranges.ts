/** Notes that follow an open dead letter, and are all settled. A note of its own stands for them: `FROM//BELOW`. */
export interface SettledRange {
  readonly from: string
  readonly below: string
}

/** No other note contains this. Members of 0.8.0 find no reason after it, and so take the note for no dead letter. */
const SEPARATOR = '//'

export function formatRange({ from, below }: SettledRange): string {
  return from + SEPARATOR + below
}

/** Finds the settled ranges among notes that are read in order. The note of a range comes before those in it. */
export class SettledRanges {
  readonly #ranges: SettledRange[] = []

  /** Returns the note that has turned out to be needless: this one, or that of a range which this one extends. */
  visit(note: string): string | undefined {
    const last = this.#ranges.at(-1)
    const [from = '', below] = note.split(SEPARATOR)
    if (below === undefined) return last && note < last.below ? note : undefined
    if (last && below <= last.below) return note
    this.#ranges.push({ from, below })
    return last?.from === from ? formatRange(last) : undefined
  }

  has(note: string): boolean {
    return this.#ranges.some(({ from, below }) => from <= note && note < below)
  }

  /** Moves a position to the end of the range that it lies in, since it would prune the note of that range. */
  skip(position: string): string {
    for (const { from, below } of this.#ranges)
      if (from < position && position < below) position = below
    return position
  }
}
