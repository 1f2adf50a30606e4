import { addressAt } from '../../core/address.ts'
import { skerryError } from '../../core/errors.ts'
import { type Agents, exchange } from '../http-exchange.ts'
import { registryPath, type RemoteOptions } from '../registry/remote.ts'
import type { KeeperMessage, KeeperReply } from './messages.ts'
import { readKeeperReply } from './wire.ts'

/** Timeout of a Raft message. The next heartbeat retries. */
const TIMEOUT_MS = 800
/** Timeout for a snapshot of the whole registry. */
const REPLACE_TIMEOUT_MS = 30_000
const REPLY_BYTES_MAX = 65_536

export async function askKeeper(
  { url, name, headers, tls }: RemoteOptions,
  message: KeeperMessage,
  agents: Agents,
): Promise<KeeperReply> {
  const path = registryPath(name)
  const body = JSON.stringify(['keeper', message])
  const reply = await exchange({
    ...{ url: new URL(addressAt(url, path)), method: 'POST', body, agents },
    headers: headers?.({ url, method: 'POST', path, body }),
    tls: tls?.(),
    timeoutMs: message.type === 'replace' ? REPLACE_TIMEOUT_MS : TIMEOUT_MS,
    maxBytes: REPLY_BYTES_MAX,
  })
  if (reply.status !== 200) throw skerryError('REGISTRY_UNAVAILABLE', `${url}: ${reply.body}`)
  const [answer] = JSON.parse(reply.body) as unknown[]
  return readKeeperReply(answer)
}
