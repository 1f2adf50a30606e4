import { availableParallelism } from 'node:os'
import { foldedName } from '../../../core/author.ts'
import { skerryError } from '../../../core/errors.ts'
import { FairSemaphore } from '../../../core/fair-semaphore.ts'
import { ClientCounts } from '../../../server/access/client.ts'
import type { Logger } from '../../../server/log.ts'
import { inHashSlot } from '../../../server/tokens/hash-slots.ts'
import { isPassword } from '../../../server/tokens/password.ts'
import type { LocalUser } from '../../../server/tokens/tokens.ts'
import { type Guess, type Guesses, guessTarget, MAX_FAILURES } from '../guesses.ts'
import type { UserDirectory } from './user-directory.ts'
import type { SignInRequest } from './route.ts'

/** The most concurrent checks. Leaves a core to the event loop. */
const MAX_CHECKS = availableParallelism() > 2 ? 2 : 1

const MAX_WAITING = 256
const MAX_WAITING_PER_ADDRESS = 64

/** The seconds after which a caller that found the queue full should try again. */
const BUSY_SECONDS = 5

/** Checks passwords, few at a time and with addresses taking turns. */
export class Passwords {
  readonly #users: UserDirectory
  readonly #guesses: Guesses
  readonly #logger: Logger
  readonly #checks = new FairSemaphore({ total: MAX_CHECKS, each: MAX_CHECKS })
  readonly #waiting = new ClientCounts(MAX_WAITING_PER_ADDRESS)

  constructor(users: UserDirectory, guesses: Guesses, logger: Logger) {
    this.#users = users
    this.#guesses = guesses
    this.#logger = logger
  }

  /**
   * Returns the user with this name and password.
   * @throws SKERRY_SIGN_IN_REFUSED, SKERRY_SIGN_IN_DELAYED, SKERRY_SIGN_IN_LOCKED
   */
  async check(request: SignInRequest): Promise<LocalUser> {
    const { address } = request
    this.#allowedGuess(request)
    if (this.#checks.waiting >= MAX_WAITING || !this.#waiting.take(address))
      throw delayed(request, 'many users are signing in', BUSY_SECONDS)
    const leave = await this.#checks.take(address, 1)
    try {
      if (request.isAbandoned()) throw skerryError('REQUEST_INVALID', 'its client has gone')
      return await this.#verify(request)
    } finally {
      this.#waiting.release(address)
      leave()
    }
  }

  async #verify(request: SignInRequest): Promise<LocalUser> {
    const users = this.#users
    // Ask again: guesses that were sent together have all passed the first check.
    const guess = this.#allowedGuess(request)
    // An unknown name is checked against another user's hash, so that it takes as long.
    const hash = (users.named(request.name) ?? users.somebody)?.password
    if (hash === undefined) throw skerryError('SIGN_IN_REFUSED', users.lacksList)
    const isRight = await inHashSlot('users', () => isPassword(request.password, hash))
    const user = users.named(request.name)
    const { address } = request
    const unsaved = (err: unknown) => this.#logger.warn({ err }, 'a sign-in was not recorded')
    if (isRight && user !== undefined && guessTarget(user) === guess.password) {
      this.#guesses.succeeded(guess).catch(unsaved)
      this.#logger.info({ person: user.name, address }, 'a person signed in')
      return user
    }
    this.#guesses.failed(guess).catch(unsaved)
    // An unknown name may be a password in the wrong field, so it is not logged.
    this.#logger.info({ person: user?.name, address }, 'a sign-in was refused')
    throw skerryError('SIGN_IN_REFUSED', users.lacksList)
  }

  #allowedGuess(request: SignInRequest): Guess {
    if (this.#users.isFileOutdated) throw skerryError('TOKEN_FILE_OUTDATED')
    const { name, address } = request
    const guess = {
      name: foldedName(name),
      address,
      password: guessTarget(this.#users.named(name)),
    }
    const waitMs = this.#guesses.waitMs(guess)
    if (waitMs === Infinity) throw skerryError('SIGN_IN_LOCKED', MAX_FAILURES)
    if (waitMs > 0) throw delayed(request, 'too many wrong passwords', waitMs / 1000)
    return guess
  }
}

function delayed(request: SignInRequest, why: string, seconds: number): Error {
  request.retryAfter(Math.ceil(seconds))
  return skerryError('SIGN_IN_DELAYED', why, Math.ceil(seconds))
}
