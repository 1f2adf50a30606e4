/** Keeps reads of long events within a caller's share of the node. An application's own Fastify has no such shares. */
import type { FastifyReply } from 'fastify'
import { SkerryError } from '../../../core/errors.ts'
import { type Capacity, SMALL_BYTES } from '../../../server/access/capacity.ts'
import { clientOf } from '../../../server/access/client.ts'
import { machineEnv } from '../../../server/machine/env.ts'
import type { EventLog } from '../log/log.ts'
import type { ReplicaPage } from '../peers/storage.ts'

/** Waits until a long event may be read and sent: for the caller's share of memory, and for a time slice. */
export async function makeRoom(reply: FastifyReply, log: EventLog, key: string): Promise<void> {
  const size = sizeIfReadable(log, key)
  if (size < SMALL_BYTES) return
  await capacityOf(reply)?.hold(reply, size)
  await machineEnv.nextSlice?.(false)
}

/** Runs a request that reads many events, within its caller's limit on concurrent scans. */
export function surveyed(reply: FastifyReply, answer: () => unknown): unknown {
  return capacityOf(reply)?.survey(reply, answer) ?? answer()
}

/** Reads a page for a peer, within the limit on lists. Sharing the limit on scans could deadlock two scanning nodes. */
export async function paged(
  reply: FastifyReply,
  read: () => Promise<ReplicaPage>,
): Promise<ReplicaPage> {
  const capacity = capacityOf(reply)
  if (capacity === undefined) return read()
  const release = await capacity.lists.take(callerOf(reply), 1)
  try {
    await machineEnv.nextSlice?.(false)
    const page = await read()
    const characters = page.rows.reduce((sum, [, text]) => sum + text.length, 0)
    await capacity.hold(reply, characters)
    return page
  } finally {
    release()
  }
}

function sizeIfReadable(log: EventLog, key: string): number {
  try {
    return log.sizeOf(key)
  } catch (error) {
    // Go on despite a disk error. The read meets it again, and may still get the event from a peer.
    if (error instanceof SkerryError) return 0
    throw error
  }
}

function capacityOf({ server }: FastifyReply): Capacity | undefined {
  return server.hasDecorator('capacity') ? server.capacity : undefined
}

function callerOf({ request }: FastifyReply): string {
  return clientOf(request.principal, request.ip)
}
