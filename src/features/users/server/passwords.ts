import { availableParallelism } from 'node:os'
import { foldedName } from '../../../core/author.ts'
import { skerryError } from '../../../core/errors.ts'
import { FairSemaphore } from '../../../core/fair-semaphore.ts'
import { ClientCounts } from '../../../server/access/client.ts'
import type { Logger } from '../../../server/log.ts'
import { isPassword } from '../../../server/tokens/password.ts'
import type { Person } from '../../../server/tokens/tokens.ts'
import { type Guess, type Guesses, guessTarget, MAX_FAILURES } from '../guesses.ts'
import type { People } from './user-directory.ts'
import type { SignInRequest } from './route.ts'

/** The checks at once. They leave a core to the event loop, and half of Node's thread pool to the disk. */
const MAX_CHECKS = availableParallelism() > 2 ? 2 : 1

const MAX_WAITING = 256
const MAX_WAITING_PER_ADDRESS = 64

/** The seconds after which a caller that found no place in the line should try again. */
const BUSY_SECONDS = 5

/** Checks passwords, few at a time and with addresses taking turns. */
export class Passwords {
  readonly #people: People
  readonly #guesses: Guesses
  readonly #logger: Logger
  readonly #checks = new FairSemaphore({ total: MAX_CHECKS, each: MAX_CHECKS })
  readonly #waiting = new ClientCounts(MAX_WAITING_PER_ADDRESS)

  constructor(people: People, guesses: Guesses, logger: Logger) {
    this.#people = people
    this.#guesses = guesses
    this.#logger = logger
  }

  /**
   * Returns the person with this name and password.
   * @throws SKERRY_SIGN_IN_REFUSED, SKERRY_SIGN_IN_DELAYED, SKERRY_SIGN_IN_LOCKED
   */
  async check(request: SignInRequest): Promise<Person> {
    const { address } = request
    this.#allowedGuess(request)
    if (this.#checks.waiting >= MAX_WAITING || !this.#waiting.take(address))
      throw delayed(request, 'many people are signing in', BUSY_SECONDS)
    const leave = await this.#checks.take(address, 1)
    try {
      if (request.isAbandoned()) throw skerryError('REQUEST_INVALID', 'its client has gone')
      return await this.#verify(request)
    } finally {
      this.#waiting.release(address)
      leave()
    }
  }

  async #verify(request: SignInRequest): Promise<Person> {
    const people = this.#people
    // Ask again: guesses that were sent together have all passed the first check.
    const guess = this.#allowedGuess(request)
    // An unknown name is checked against another person's hash, so that it takes as long.
    const hash = (people.named(request.name) ?? people.somebody)?.password
    if (hash === undefined) throw skerryError('SIGN_IN_REFUSED', people.lacksList)
    const isRight = await isPassword(request.password, hash)
    const person = people.named(request.name)
    const { address } = request
    const unsaved = (err: unknown) => this.#logger.warn({ err }, 'a sign-in was not recorded')
    if (isRight && person !== undefined && guessTarget(person) === guess.password) {
      this.#guesses.succeeded(guess).catch(unsaved)
      this.#logger.info({ person: person.name, address }, 'a person signed in')
      return person
    }
    this.#guesses.failed(guess).catch(unsaved)
    // An unknown name may be a password in the wrong field, so it is not logged.
    this.#logger.info({ person: person?.name, address }, 'a sign-in was refused')
    throw skerryError('SIGN_IN_REFUSED', people.lacksList)
  }

  #allowedGuess(request: SignInRequest): Guess {
    if (this.#people.isFileOutdated) throw skerryError('TOKEN_FILE_OUTDATED')
    const { name, address } = request
    const guess = {
      name: foldedName(name),
      address,
      password: guessTarget(this.#people.named(name)),
    }
    const waitMs = this.#guesses.waitMs(guess)
    if (waitMs === Infinity) throw skerryError('SIGN_IN_LOCKED', MAX_FAILURES)
    if (waitMs > 0) throw delayed(request, 'too many passwords were wrong', waitMs / 1000)
    return guess
  }
}

function delayed(request: SignInRequest, why: string, seconds: number): Error {
  request.retryAfter(Math.ceil(seconds))
  return skerryError('SIGN_IN_DELAYED', why, Math.ceil(seconds))
}
