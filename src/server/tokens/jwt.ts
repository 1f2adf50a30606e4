import { readFile } from 'node:fs/promises'
import {
  createLocalJWKSet,
  errors,
  type JSONWebKeySet,
  jwtVerify,
  type JWTPayload,
  type JWTVerifyGetKey,
} from 'jose'
import type { Env } from '../../core/env.ts'
import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { warningOnce } from '../../core/warning-once.ts'
import { decodeText } from '../../runtime/decoding.ts'
import type { Principal } from '../access/access.ts'
import { type Logger, warnOperator } from '../log.ts'
import { isKeyFile, type JwtOptions } from './table.ts'
import { claimedGrant, type CurrentMapping, dormantConditions } from './claims.ts'
import { RemoteKeys } from './jwks.ts'
import { VerifiedTokens } from './verified.ts'
import {
  assertPlace,
  Holder,
  nodesSchema,
  type Permission,
  permissionsSchema,
} from './permissions.ts'
import type { Store } from '../../store/store.ts'
import { ajv } from './ajv.ts'
import { withReason } from '../../core/error-reasons.ts'

const DEFAULT_ALGORITHMS = ['RS256', 'ES256', 'EdDSA']
const DEFAULT_PERMISSIONS_CLAIM = 'skerry'

const NO_RULE = "no rule in 'claims' has matched a valid token, so its holder has no role"

/** The allowed clock skew between issuer and node. */
const CLOCK_TOLERANCE_SECONDS = 5

const validPermissions = ajv.compile<readonly Permission[]>(permissionsSchema)

/** Verifies JSON Web Tokens, and reads their holder and permissions. */
export class Jwt {
  readonly #options: JwtOptions
  readonly #cache: VerifiedTokens
  readonly #remote: RemoteKeys | undefined
  readonly #mapping: CurrentMapping
  readonly #warn: (message: string) => void
  #keys: JWTVerifyGetKey | undefined

  constructor(
    options: JwtOptions,
    env: Env,
    logger: Logger,
    mapping: CurrentMapping = () => undefined,
  ) {
    this.#mapping = mapping
    this.#warn = warningOnce((message) => warnOperator(logger, {}, message))
    this.#options = options
    this.#cache = new VerifiedTokens(env, (token, nowMs) => this.#verify(token, nowMs))
    const { jwks } = options
    if (isKeyFile(jwks)) return
    this.#remote = new RemoteKeys(jwks, env, logger, () => this.#cache.clear())
    this.#keys = this.#remote.find
    void this.#remote.refresh()
  }

  /** The error of the last fetch of the JWT signing keys, if it failed. The earlier keys stay valid. */
  get fault(): string | undefined {
    return this.#remote?.fault
  }

  async keepKeysIn(store: Store): Promise<void> {
    await this.#remote?.keepIn(store)
  }

  /** Stops refreshing the JWT signing keys. */
  close(): void {
    this.#remote?.close()
  }

  /**
   * Reloads the JWT signing keys from their file, if there is one, and clears the cache of verified tokens.
   * @throws Error if the file can't be read or holds no keys
   */
  async load(): Promise<void> {
    const { jwks } = this.#options
    if (!isKeyFile(jwks)) return
    const keys = JSON.parse(decodeText(await readFile(jwks))) as JSONWebKeySet
    this.#keys = createLocalJWKSet(keys)
    this.#cache.clear()
  }

  /**
   * Verifies a token and returns its principal.
   * @throws SKERRY_UNAUTHENTICATED if it is invalid
   * @throws SKERRY_KEYS_UNAVAILABLE if the keys can't be fetched
   */
  principalOf(token: string): Principal | Promise<Principal> {
    return this.#cache.principalOf(token)
  }

  async #verify(token: string, nowMs: number): Promise<Principal> {
    const { issuer, audience, algorithms = DEFAULT_ALGORITHMS, rightsClaim } = this.#options
    const { payload } = await jwtVerify(token, this.#keys!, {
      issuer,
      audience,
      algorithms: [...algorithms],
      requiredClaims: ['sub', 'exp'],
      clockTolerance: CLOCK_TOLERANCE_SECONDS,
      currentDate: new Date(nowMs),
    }).catch((error: unknown) => {
      throw refusalOf(error)
    })
    const [claim, mapping] = [rightsClaim ?? DEFAULT_PERMISSIONS_CLAIM, this.#mapping()]
    const holder = holderOf(payload, claim, this.#mapping)
    if (mapping?.rules.length) {
      if (!holder.roles?.length && payload[claim] === undefined) this.#warn(NO_RULE)
      for (const warning of dormantConditions(payload, mapping)) this.#warn(warning)
    }
    return holder
  }
}

/**
 * The suffix of the JWT claim that lists node ids: permissions are in `skerry`, for example, and ids in `skerry_nodes`.
 */
const NODES = '_nodes'
const PLACE = '_place'

const validNodes = ajv.compile<readonly string[]>(nodesSchema)

function holderOf(payload: JWTPayload, claim: string, mapping: CurrentMapping): Principal {
  const permissions = payload[claim] ?? []
  if (!validPermissions(permissions)) {
    throw skerryError(
      'UNAUTHENTICATED',
      `the token's claim '${claim}' is not a list of permissions`,
    )
  }
  // A node must know all hidden fields, so that the `set` of any other user keeps them too.
  if (permissions.some(({ hide }) => hide !== undefined)) {
    throw skerryError(
      'UNAUTHENTICATED',
      `the token's claim '${claim}' has 'hide'; put that permission into a role of the token file, and grant the role by 'claims'`,
    )
  }
  const nodes = payload[claim + NODES]
  if (nodes !== undefined && !validNodes(nodes)) {
    throw skerryError(
      'UNAUTHENTICATED',
      `the token's claim '${claim}${NODES}' is not a list of node ids`,
    )
  }
  try {
    const [subject, place] = [payload.sub!, payload[claim + PLACE]]
    if (place !== undefined) assertPlace(place)
    const { permissions: ofRoles, roles, isWithdrawn } = claimedGrant(payload, mapping)
    return new Holder(subject, [...permissions, ...ofRoles], {
      expiresMs: payload.exp! * 1000,
      subject,
      nodes,
      place,
      roles,
      isWithdrawn,
    })
  } catch (error) {
    throw skerryErrorFrom(error, 'UNAUTHENTICATED', messageOf(error))
  }
}

/** Converts a JWT verification error: to 401 for an invalid token, or 503 if the signing keys are unavailable. */
function refusalOf(error: unknown): Error {
  const lacksKeys = !(error instanceof errors.JOSEError) || error instanceof errors.JWKSInvalid
  const name = lacksKeys ? 'KEYS_UNAVAILABLE' : 'UNAUTHENTICATED'
  const reason = error instanceof errors.JWTExpired ? 'token-expired' : undefined
  return withReason(reason, skerryErrorFrom(error, name, messageOf(error)))
}
