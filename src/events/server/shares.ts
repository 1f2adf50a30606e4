/** Keeps reads of long events within a caller's share of the node. An application's own Fastify has no such shares. */
import type { FastifyReply } from 'fastify'
import { type Capacity, SMALL_BYTES } from '../../server/access/capacity.ts'
import { clientOf } from '../../server/access/client.ts'
import { machineEnv } from '../../server/machine/env.ts'
import type { ReplicaPage } from '../peers/storage.ts'
import type { Caller, ScanOptions, StoredText } from '../reading/reader.ts'
import type { TailSource } from '../reading/tail.ts'
import { PAGE_CHARACTERS } from '../log/records.ts'

/** Waits until a long event may be read and sent: for the caller's share of memory, and for a time slice. */
export async function makeRoom(reply: FastifyReply, size: number): Promise<void> {
  if (size < SMALL_BYTES) return
  await capacityOf(reply)?.hold(reply, size)
  await machineEnv.nextSlice?.(false)
}

/** Runs a request that reads many events, within its caller's limit on concurrent scans. */
export function asScan(reply: FastifyReply, answer: () => unknown): unknown {
  return capacityOf(reply)?.scan(reply, answer) ?? answer()
}

/** Reads a page for a peer, within the limit on lists. Sharing the limit on scans could deadlock two scanning nodes. */
export async function paged(
  reply: FastifyReply,
  read: () => Promise<ReplicaPage>,
): Promise<ReplicaPage> {
  const capacity = capacityOf(reply)
  if (capacity === undefined) return read()
  const release = await capacity.lists.take(callerOf(reply).name, 1)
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

/**
 * Creates the event source of a tail. It scans in rounds, and each round uses one of the caller's scan slots. A slow
 * reader occupies no slot, only the memory of the round that is being sent.
 */
export function inRounds(reply: FastifyReply, source: TailSource): TailSource {
  const { capacity } = reply.server
  const round = async (options: ScanOptions) => {
    const { events, characters } = await firstPage(
      reply.raw.destroyed ? [] : source.scanTexts(options),
    )
    const next = characters < PAGE_CHARACTERS ? undefined : `${events.at(-1)!.key}\0`
    const release = characters < SMALL_BYTES ? undefined : await capacity.reserve(reply, characters)
    return { events, next, release }
  }
  return {
    async *scanTexts(options) {
      for (let { from } = options; ;) {
        const { events, next, release } = await capacity.inPlace(reply, () =>
          round({ ...options, from }),
        )
        try {
          yield events
        } finally {
          // Empty the list, or the paused generators would keep its events in memory.
          events.length = 0
          release?.()
        }
        if (next === undefined) return
        from = next
      }
    },
  }
}

/** Reads batches until they make up a page, or the scan ends. */
async function firstPage(batches: AsyncIterable<readonly StoredText[]> | []) {
  const events: StoredText[] = []
  let characters = 0
  for await (const batch of batches) {
    for (const event of batch) {
      characters += event.key.length + event.text.length
      events.push(event)
    }
    if (characters >= PAGE_CHARACTERS) break
  }
  return { events, characters }
}

function capacityOf({ server }: FastifyReply): Capacity | undefined {
  return server.hasDecorator('capacity') ? server.capacity : undefined
}

export function callerOf(reply: FastifyReply): Caller {
  const { principal, ip } = reply.request
  const capacity = capacityOf(reply)
  return {
    name: capacity ? clientOf(principal, ip) : '',
    hold: async (characters) => capacity?.hold(reply, characters),
  }
}
