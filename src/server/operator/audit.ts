import type { FastifyInstance } from 'fastify'
import { skerryError, SkerryError } from '../../core/errors.ts'
import type { Audit } from '../../core/fleet/findings.ts'
import { OPERATORS } from '../access/policy.ts'
import { redactedStatus } from '../access/redaction.ts'
import type { NodeParts } from '../feature.ts'
import { targetQuery } from '../http/address.ts'
import { single } from '../rest/query.ts'

/** Adds `GET /_skerry/audit?node=north`, which says what would be lost with that peer. `skerry retire` asks it. */
export function auditRoute(app: FastifyInstance, parts: NodeParts): void {
  app.get('/_skerry/audit', { config: { access: OPERATORS } }, async ({ raw, principal }) => {
    const node = single(targetQuery(raw.url!), 'node')
    if (node === undefined) throw skerryError('REQUEST_INVALID', "'node' must be an id")
    return redactedStatus({ node, ...(await auditOf(node, parts)) }, principal)
  })
}

/** Asks a peer over its link. A node that is not a peer may be known to a feature, as the members of a cluster are. */
async function auditOf(node: string, { links, features }: NodeParts): Promise<Audit> {
  try {
    return await links.audit(node)
  } catch (error) {
    if (!(error instanceof SkerryError) || error.code !== 'SKERRY_PEER_UNKNOWN') throw error
    for (const feature of features) {
      const audit = await feature.auditMember?.(node)
      if (audit !== undefined) return audit
    }
    throw error
  }
}
