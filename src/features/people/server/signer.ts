import { createHmac, randomBytes } from 'node:crypto'
import { decodeJwt, decodeProtectedHeader, errors, jwtVerify, SignJWT } from 'jose'
import { NS_PER_MS } from '../../../core/env.ts'
import { skerryError } from '../../../core/errors.ts'
import type { Principal } from '../../../server/access/access.ts'
import type { NodeContext } from '../../../server/feature.ts'
import { Holder } from '../../../server/tokens/rights.ts'
import type { Person } from '../../../server/tokens/tokens.ts'
import { VerifiedTokens } from '../../../server/tokens/verified.ts'
import { SECRET_NOTES } from '../../../store/layout.ts'
import { noted, notedBelow, noteOf } from '../notes.ts'
import type { People } from './people.ts'

const KEYS = `${SECRET_NOTES}people/key/`

/** Tokens of identity providers are never signed with a shared key, so the algorithm tells the two kinds apart. */
const ALGORITHM = 'HS256'

const LIFETIME_SECONDS = 12 * 3600

/** The most time that a token can have left. The extra hour is for servers of one store whose clocks differ. */
const MAX_LEFT_MS = (LIFETIME_SECONDS + 3600) * 1000

/**
 * Makes and checks the tokens of people. The key of a token joins a random key of this node with the hash of the
 * person's password. So it is worthless at other nodes, and ends with that password. It holds no rights: those come
 * from the present list.
 */
export class Signer {
  readonly #context: NodeContext
  readonly #people: People
  readonly #failed: (error: unknown) => void
  readonly #verified: VerifiedTokens
  /** The node's keys by id. There are several if servers of one store made their first at the same time. */
  readonly #keys = new Map<string, string>()
  #loading: Promise<void> | undefined

  constructor(context: NodeContext, people: People, failed: (error: unknown) => void) {
    this.#context = context
    this.#people = people
    this.#failed = failed
    this.#verified = new VerifiedTokens(context.env, (token, nowMs) => this.#verify(token, nowMs))
  }

  load(): Promise<void> {
    const { store } = this.#context
    const read = async (): Promise<void> => {
      await store.catchUp?.()
      for (const [id, key] of await notedBelow<string>(store, KEYS)) this.#keys.set(id, key)
    }
    return (this.#loading ??= read().finally(() => (this.#loading = undefined)))
  }

  async sign({ id, password }: Person): Promise<{ token: string; expires: string }> {
    const { env, store } = this.#context
    if (this.#keys.size === 0)
      this.#keys.set(randomBytes(6).toString('hex'), randomBytes(32).toString('hex'))
    const [kid = ''] = this.#keys.keys()
    // People must get in on a full disk too. They then sign in again after a restart.
    await this.#save(kid).catch(this.#failed)
    const exp = Math.floor(Number(env.now() / NS_PER_MS) / 1000) + LIFETIME_SECONDS
    const token = await new SignJWT({ sub: id, aud: store.nodeId, exp })
      .setProtectedHeader({ alg: ALGORITHM, kid })
      .sign(this.#keyOf(kid, password))
    return { token, expires: new Date(exp * 1000).toISOString() }
  }

  /**
   * Returns the person of a token; undefined if it is no token of a sign-in.
   * @throws SKERRY_UNAUTHENTICATED
   */
  principalOf(token: string): Principal | Promise<Principal> | undefined {
    return claimsOf(token) && this.#verified.principalOf(token)
  }

  /** Saves a key that the store lacks: a new one, or one that a restore of a shared store has taken away. */
  async #save(kid: string): Promise<void> {
    const { store } = this.#context
    if ((await noted<string>(store, KEYS + kid)) !== undefined) return
    await store.saveNotes([noteOf(KEYS + kid, this.#keys.get(kid))], 'any server')
  }

  #keyOf(kid: string, passwordHash: string): Uint8Array {
    return createHmac('sha256', this.#keys.get(kid)!).update(passwordHash).digest()
  }

  async #verify(token: string, nowMs: number): Promise<Principal> {
    const { env, store } = this.#context
    const { kid, sub } = claimsOf(token)!
    if (!this.#keys.has(kid) && store.lead !== undefined) await this.load()
    // One message for all causes, or made-up tokens would tell which names exist.
    const unknown = () =>
      skerryError('UNAUTHENTICATED', 'the one it brings was withdrawn, or is of another node')
    if (!this.#keys.has(kid)) throw unknown()
    const password = this.#people.withId(sub)?.password
    const { payload } = await jwtVerify(token, this.#keyOf(kid, password ?? ''), {
      algorithms: [ALGORITHM],
      audience: store.nodeId,
      requiredClaims: ['exp'],
      currentDate: new Date(nowMs),
    }).catch((error: unknown) => {
      if (error instanceof errors.JWTExpired)
        throw skerryError('UNAUTHENTICATED', 'the one it brings has expired')
      throw error instanceof errors.JOSEError ? unknown() : error
    })
    // The list may have changed during the check.
    const person = this.#people.withId(sub)
    if (person === undefined || person.password !== password) throw unknown()
    const expiresMs = payload.exp! * 1000
    // A token from a clock that was a year fast would last for that year, once the clock is set right.
    const isFromFuture = () => expiresMs - Number(env.now() / NS_PER_MS) > MAX_LEFT_MS
    if (isFromFuture())
      throw skerryError(
        'UNAUTHENTICATED',
        'the one it brings is from before its clock was set back',
      )
    return new Holder(person.id, person.rights, {
      expiresMs,
      subject: person.id,
      isWithdrawn: () => this.#people.withId(sub) !== person || isFromFuture(),
    })
  }
}

/** Reads what a token says of itself, unchecked; undefined if it does not look like one of a sign-in. */
function claimsOf(token: string): { kid: string; sub: string } | undefined {
  try {
    const [{ alg, kid }, { sub }] = [decodeProtectedHeader(token), decodeJwt(token)]
    const isOurs = alg === ALGORITHM && typeof kid === 'string' && typeof sub === 'string'
    return isOurs ? { kid, sub } : undefined
  } catch {
    return undefined
  }
}
