import { excerpt } from '../../core/errors/excerpt.ts'

const MATCHING = ['where', 'search', 'from', 'to', 'readable']

const KNOWN = {
  list: [...MATCHING, 'orderBy', 'order', 'collate', 'limit', 'after'],
  count: [...MATCHING, 'groupBy', 'sum'],
  history: ['limit', 'before'],
  follow: ['after', 'saveCursor', 'once', 'signal'],
}

const MAX_WARNINGS = 100

/** Names the options that an embedded read ignores. It refuses none, since programs of earlier releases pass them. */
export class UnknownOptions {
  readonly #warn: ((hint: string) => void) | undefined
  readonly #warned = new Set<string>()

  /** @param warn called once for each different hint */
  constructor(warn?: (hint: string) => void) {
    this.#warn = warn
  }

  /** Returns a hint for each unknown option. */
  check(read: keyof typeof KNOWN, options: object = {}): string[] {
    const known = KNOWN[read]
    const hints = Object.entries(options)
      .filter(([name, value]) => value !== undefined && !known.includes(name))
      .map(([name]) => `'${excerpt(name)}' is ignored; a ${read} takes ${known.join(', ')}`)
    for (const hint of hints) {
      if (this.#warned.has(hint) || this.#warned.size === MAX_WARNINGS) continue
      this.#warned.add(hint)
      this.#warn?.(hint)
    }
    return hints
  }
}
