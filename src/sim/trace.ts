import { createHash } from 'node:crypto'

/** The log of a simulation, one line for each event, and its hash. */
export class Trace {
  readonly #hash = createHash('sha256')
  readonly #print: ((line: string) => void) | undefined
  #pending = ''
  #lines = 0

  /** Creates a trace that hashes its lines. `print`, if given, also receives each line as it is added. */
  constructor(print?: (line: string) => void) {
    this.#print = print
  }

  get lines(): number {
    return this.#lines
  }

  add(timeMs: number, what: string): void {
    const line = `${timeMs.toFixed(3)} ${what}`
    this.#lines++
    this.#print?.(line)
    this.#pending += `${line}\n`
    if (this.#pending.length > 8192) this.#flush()
  }

  /** Ends the trace, and returns the hash of all its lines. */
  digest(): string {
    this.#flush()
    return this.#hash.digest('hex').slice(0, 16)
  }

  #flush(): void {
    this.#hash.update(this.#pending)
    this.#pending = ''
  }
}
