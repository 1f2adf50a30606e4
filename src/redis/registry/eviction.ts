import { Cluster } from 'ioredis'
import type { Redis } from 'ioredis'
import { skerryError } from '../../core/errors.ts'
import type { Client } from '../connection.ts'

/**
 * Checks whether Redis evicts keys without an expiry when its memory is full.
 * @returns at most one error; none if `CONFIG GET` is forbidden
 */
export async function evictionFaults(client: Client): Promise<Error[]> {
  const nodes = client instanceof Cluster ? client.nodes('master') : [client]
  for (const node of nodes) {
    const policy = await policyOf(node)
    if (policy.startsWith('allkeys-')) return [skerryError('REGISTRY_EVICTS', policy)]
  }
  return []
}

async function policyOf(node: Redis): Promise<string> {
  try {
    const [, policy = ''] = await node.config('GET', 'maxmemory-policy')
    return policy
  } catch (error) {
    // Hosted servers often forbid `CONFIG GET`; the registry works without it.
    if (error instanceof Error && error.name === 'ReplyError') return ''
    throw error
  }
}
