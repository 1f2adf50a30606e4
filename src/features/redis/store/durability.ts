import { messageOf, skerryError } from '../../../core/errors.ts'
import { type Client, isRefusal, mastersOf } from '../../../cluster/redis/connection.ts'

/** The Redis settings that keep acknowledged writes through a power cut. */
const REQUIRED: ReadonlyMap<string, (value: string) => boolean> = new Map([
  ['appendonly', (value: string) => value === 'yes'],
  ['appendfsync', (value: string) => value === 'always'],
  // With 'yes' nothing is synced while the log is rewritten or a snapshot is made.
  ['no-appendfsync-on-rewrite', (value: string) => value === 'no'],
  // An `allkeys-` policy evicts entries when memory is short.
  ['maxmemory-policy', (value: string) => !value.startsWith('allkeys-')],
])

/**
 * Returns true if Redis makes each write durable before it replies.
 *
 * @throws SKERRY_REDIS_NOT_DURABLE if `durability` is `full` and the settings are unsafe or
 * unreadable
 */
export async function checkDurability(
  client: Client,
  durability: 'full' | 'relaxed',
): Promise<boolean> {
  const fault = await faultOf(client)
  if (fault !== undefined && durability === 'full') throw skerryError('REDIS_NOT_DURABLE', fault)
  return fault === undefined
}

async function faultOf(client: Client): Promise<string | undefined> {
  for (const node of mastersOf(client)) {
    for (const [name, holds] of REQUIRED) {
      try {
        const [, value = ''] = await node.config('GET', name)
        if (!holds(value)) return `${name} is '${value}'`
      } catch (error) {
        if (!isRefusal(error)) throw error
        return `CONFIG GET ${name} is not permitted: ${messageOf(error)}`
      }
    }
  }
  return undefined
}
