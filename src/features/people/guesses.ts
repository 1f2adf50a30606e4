import { type Env, NS_PER_MS } from '../../core/env.ts'
import { SECRET_NOTES } from '../../store/layout.ts'
import type { Note, Store } from '../../store/store.ts'
import { notedBelow, noteOf } from './notes.ts'

const NOTES = `${SECRET_NOTES}people/failures/`

/** The wrong passwords in a row after which a name must wait: a second at first, and twice as long each time. */
const FREE_FAILURES = 5
const FIRST_DELAY_MS = 1000
const MAX_DELAY_MS = 3_600_000

/** The wrong passwords in a row that lock a name until it gets a new password. NIST SP 800-63B allows no more. */
export const MAX_FAILURES = 100

/** An address may fail this often at once, and then once in each interval. All tills behind a proxy are one address. */
const ADDRESS_BURST = 30
const ADDRESS_INTERVAL_MS = 2000

/** The most addresses, and the most unknown names, that are remembered. */
const MAX_REMEMBERED = 10_000

const DIGEST_DIGITS = 10
const PERSON = 'person/'

/** One try to sign in. */
export interface Guess {
  readonly address: string
  readonly name: string
  /** The hash of the password of that name; undefined if there is no such person. */
  readonly password: string | undefined
}

interface Failures {
  readonly count: number
  readonly lastMs: number
  /** Tells which password was guessed at, so that a new one starts afresh. */
  readonly of: string
}

/** Slows the guessing of passwords, by address and by name. Unknown names are slowed like those of people. */
export class Guesses {
  readonly #store: Store
  readonly #env: Env
  readonly #failures = new Map<string, Failures>()
  /** The keys of unknown names, oldest first. Only these are evicted, or a flood would reset the count of a person. */
  readonly #unknown = new Set<string>()
  /** For each address, the monotonic time at which its failures are forgiven. */
  readonly #forgivenMs = new Map<string, number>()

  constructor(store: Store, env: Env) {
    this.#store = store
    this.#env = env
  }

  async load(): Promise<void> {
    for (const [key, failures] of await notedBelow<Failures>(this.#store, NOTES)) {
      this.#failures.set(key, failures)
      if (!key.startsWith(PERSON)) this.#unknown.add(key)
    }
  }

  /** The names that are locked. @param passwordOf returns the present hash of a person's password */
  locked(passwordOf: (name: string) => string | undefined): string[] {
    return [...this.#failures]
      .filter(([key, { count }]) => count >= MAX_FAILURES && key.startsWith(PERSON))
      .map(([key]) => key.slice(PERSON.length))
      .filter((name) => this.#failuresOf({ name, password: passwordOf(name) ?? '' }))
  }

  /** The time until this try is allowed: 0 if it is, and Infinity for a locked name. */
  waitMs(guess: Guess): number {
    const { count = 0, lastMs = 0 } = this.#failuresOf(guess) ?? {}
    if (count >= MAX_FAILURES) return Infinity
    const doublings = count - FREE_FAILURES
    const delayMs = doublings < 0 ? 0 : Math.min(MAX_DELAY_MS, FIRST_DELAY_MS * 2 ** doublings)
    const passedMs = this.#nowMs() - lastMs
    // A clock that was set back must not lock anybody out until it has caught up.
    const byName = passedMs < 0 ? 0 : delayMs - passedMs
    const owedMs = (this.#forgivenMs.get(guess.address) ?? 0) - this.#env.monotonicMs()
    return Math.max(0, byName, owedMs - (ADDRESS_BURST - 1) * ADDRESS_INTERVAL_MS)
  }

  /** Counts a wrong password at once. Resolves when that is saved. */
  failed(guess: Guess): Promise<void> {
    this.#charge(guess.address)
    const key = this.#keyOf(guess)
    const count = (this.#failuresOf(guess)?.count ?? 0) + 1
    const failures = { count, lastMs: this.#nowMs(), of: this.#digest(guess.password ?? '') }
    this.#failures.set(key, failures)
    if (guess.password === undefined) this.#unknown.add(key)
    return this.#store.saveNotes([noteOf(NOTES + key, failures), ...this.#evict()], 'any server')
  }

  async succeeded(guess: Guess): Promise<void> {
    const key = this.#keyOf(guess)
    if (this.#failures.delete(key))
      await this.#store.saveNotes([{ name: NOTES + key }], 'any server')
  }

  #charge(address: string): void {
    const fromMs = Math.max(this.#forgivenMs.get(address) ?? 0, this.#env.monotonicMs())
    this.#forgivenMs.delete(address)
    this.#forgivenMs.set(address, fromMs + ADDRESS_INTERVAL_MS)
    const [oldest] = this.#forgivenMs.keys()
    if (this.#forgivenMs.size > MAX_REMEMBERED) this.#forgivenMs.delete(oldest!)
  }

  #evict(): Note[] {
    if (this.#unknown.size <= MAX_REMEMBERED) return []
    const [oldest = ''] = this.#unknown
    this.#unknown.delete(oldest)
    this.#failures.delete(oldest)
    return [{ name: NOTES + oldest }]
  }

  #failuresOf(guess: Omit<Guess, 'address'>): Failures | undefined {
    const failures = this.#failures.get(this.#keyOf(guess))
    return failures?.of === this.#digest(guess.password ?? '') ? failures : undefined
  }

  /** An unknown name is not kept as it is: it may be a password that was typed into the wrong field. */
  #keyOf({ name, password }: Omit<Guess, 'address'>): string {
    return password === undefined ? `unknown/${this.#digest(name)}` : PERSON + name
  }

  #digest(text: string): string {
    return this.#env.hash(text).slice(0, DIGEST_DIGITS)
  }

  #nowMs(): number {
    return Number(this.#env.now() / NS_PER_MS)
  }
}
