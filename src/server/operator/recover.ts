import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { assertMay } from '../access/access.ts'
import { OPERATORS } from '../access/policy.ts'
import type { Links } from '../links/links.ts'
import { bodyMembers } from './body.ts'

/** Adds `POST /_skerry/recover`, which `skerry recover` calls. */
export function recoverRoute(app: FastifyInstance, links: Links): void {
  app.post<{ Body: Buffer | undefined }>(
    '/_skerry/recover',
    { config: { access: OPERATORS } },
    async ({ body, principal }) => {
      const fields = bodyMembers(body, ['from', 'dryRun', 'drop', 'done'])
      const { from, dryRun = false, drop = false, done } = fields
      if (done !== undefined) {
        if (done !== true || Object.keys(fields).length > 1)
          throw skerryError('REQUEST_INVALID', "'done' must be true, and stand alone")
        return { wasReported: await links.recovery.acceptLosses() }
      }
      if (typeof from !== 'string') throw skerryError('REQUEST_INVALID', "'from' must be an id")
      if (typeof dryRun !== 'boolean' || typeof drop !== 'boolean')
        throw skerryError('REQUEST_INVALID', "'dryRun' and 'drop' must be true or false")
      const verbs = dryRun ? (['read'] as const) : (['read', 'write', 'delete'] as const)
      const authorize = (key: string) => verbs.forEach((verb) => assertMay(principal, verb, key))
      return links.recovery.recover({ from, dryRun, drop, authorize, by: principal })
    },
  )
}
