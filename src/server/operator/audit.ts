import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { OPERATORS } from '../access/policy.ts'
import { redactedStatus } from '../access/redaction.ts'
import { targetQuery } from '../http/address.ts'
import type { Links } from '../links/links.ts'
import { single } from '../rest/query.ts'

/** Adds `GET /_skerry/audit?node=north`, which says what would be lost with that peer. `skerry retire` asks it. */
export function auditRoute(app: FastifyInstance, links: Links): void {
  app.get('/_skerry/audit', { config: { access: OPERATORS } }, async ({ raw, principal }) => {
    const node = single(targetQuery(raw.url!), 'node')
    if (node === undefined) throw skerryError('REQUEST_INVALID', "'node' must be an id")
    return redactedStatus({ node, ...(await links.audit(node)) }, principal)
  })
}
