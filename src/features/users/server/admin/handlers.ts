import type { FastifyReply, FastifyRequest } from 'fastify'
import { messageOf, SkerryError, skerryError, skerryErrorFrom } from '../../../../core/errors.ts'
import type { Principal } from '../../../../server/access/access.ts'
import { targetQuery } from '../../../../server/http/address.ts'
import type { Logger } from '../../../../server/log.ts'
import type { Schema } from '../../../../server/operation.ts'
import { bodyText } from '../../../../server/rest/body.ts'
import { conditionOf } from '../../../../server/rest/conditions.ts'
import { parseSecretJson } from '../../../../server/access/secret-json.ts'
import { describeMismatch } from '../../../../server/tokens/token-file.ts'
import type { LocalUser } from '../../../../server/tokens/tokens.ts'
import { ajv } from '../../../../server/tokens/ajv.ts'
import { Listing, type ListingHost } from './listing.ts'
import type { ManagedFile } from './managed-file.ts'
import { BODIES } from './operations.ts'
import type { AdminHandlers } from './routes.ts'
import { SelfService } from './self-service.ts'
import { type Target, type UserFields, Users } from './users.ts'

interface AdminHost extends ListingHost {
  readonly logger: Logger
  /** Checks a password like a sign-in at this node, with the same limits on guessing. */
  checkPassword(
    credentials: { name: string; password: string },
    reply: FastifyReply,
  ): Promise<LocalUser>
}

interface PasswordBody {
  readonly password: string
  readonly code?: string
  readonly name?: string
  readonly oldPassword?: string
}

export function adminHandlers(file: ManagedFile, host: AdminHost): AdminHandlers {
  const listing = new Listing(file, host)
  const users = new Users(file, listing, host.logger)
  const selfService = new SelfService(file, host.logger)
  return {
    list(request) {
      const query = targetQuery(request.url)
      const offset = query.get('offset') ?? '0'
      if (!/^\d+$/.test(offset))
        throw skerryError('REQUEST_INVALID', "'offset' must be a whole number")
      return listing.page(query.get('search') ?? '', Number(offset))
    },
    async add(request, reply) {
      const added = await users.add(bodyOf<UserFields>(request, BODIES.add), authorOf(request))
      return reply.code(201).send(added)
    },
    change: (request) => users.change(targetOf(request), bodyOf(request, BODIES.change)),
    async remove(request, reply) {
      await users.remove(targetOf(request))
      return reply.code(204).send()
    },
    invite(request) {
      const { revokePassword = false } = bodyOf<{ revokePassword?: boolean }>(
        request,
        BODIES.invite,
      )
      return users.invite(targetOf(request), revokePassword)
    },
    unlock: (request) => users.unlock(targetOf(request)),
    lookUp(request) {
      const { code } = bodyOf<{ code: string }>(request, BODIES.lookUp)
      return selfService.lookUp(code).catch(hideFileError)
    },
    async setPassword(request, reply) {
      const { password, code, name, oldPassword } = bodyOf<PasswordBody>(request, BODIES.password)
      if (code !== undefined && (name ?? oldPassword) === undefined)
        return selfService.redeem(code, password).catch(hideFileError)
      if (code !== undefined || name === undefined || oldPassword === undefined)
        throw skerryError('REQUEST_INVALID', "send either 'code', or 'name' and 'oldPassword'")
      // Users of followers never pass this check, so a password cracked from a stolen machine changes nothing here.
      const user = await host.checkPassword({ name, password: oldPassword }, reply)
      return selfService.replace(user, password).catch(hideFileError)
    },
  }
}

/** A mistake in the token file may name other users, so only the log gets it. */
function hideFileError(error: unknown): never {
  const isOfFile = error instanceof SkerryError && error.code === 'SKERRY_FILE_FAILED'
  throw isOfFile ? skerryErrorFrom(error, 'INTERNAL') : error
}

function targetOf(request: FastifyRequest): Target {
  const { id } = request.params as { id: string }
  return { id, ifMatch: conditionOf(request.headers)?.ifMatch, by: authorOf(request) }
}

/**
 * Detaches the caller from the request. The node aborts responses to callers whose account changes, so administrators
 * who edit themselves would get no response. The edit itself checks that its author is still valid.
 */
function authorOf(request: FastifyRequest): Principal {
  const { principal } = request
  const { name, authenticated, anonymous } = principal
  request.principal = { name, authenticated, anonymous, may: () => false }
  return principal
}

function bodyOf<T>(request: FastifyRequest, schema: Schema): T {
  const bytes = request.body as Buffer | undefined
  const text = bytes?.length ? bodyText(bytes) : '{}'
  try {
    const body = parseSecretJson(text)
    if (ajv.validate<T>(schema, body)) return body
    throw new Error(describeMismatch(ajv.errors![0]!, body))
  } catch (error) {
    throw skerryErrorFrom(error, 'REQUEST_INVALID', messageOf(error))
  }
}
