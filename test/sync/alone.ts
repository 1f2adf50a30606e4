import type { Entry } from '../../src/core/entry.ts'
import type { SyncEvent } from '../../src/sync/event.ts'
import type { Hello, Message } from '../../src/sync/protocol/messages.ts'
import { disk } from './absence.ts'
import { HandPeer, hello, streamFrom } from './hand.ts'
import { Loop, type LoopNode, loopNode } from './loop.ts'

export const RESUME: Message = { kind: 'resume', positions: [undefined] }

/** Makes a version from long ago. */
export function entry(path: string, data: string | null = '1', origin = 'peer'): Entry {
  return { path, created: 5n, updated: 0n, origin, data }
}

export function many<T>(length: number, make: (n: number) => T): T[] {
  return Array.from({ length }, (_, n) => make(n))
}

export function ack(upTo: number, aside: string[] = []): Message {
  return { kind: 'ack', upTo, seq: 0, aside }
}

/** Starts a node that shares `users/*`, for peers played by hand. */
export async function alone(options: Parameters<typeof loopNode>[2] = {}) {
  const [loop, events] = [new Loop(), [] as SyncEvent[]]
  const onEvent = (event: SyncEvent) => void events.push(event)
  const start = (engine = disk()) =>
    loopNode(loop, 'node', { keys: ['users/*'], engine, onEvent, ...options })
  const node = await start()
  const pass = async (ms: number, nodes: readonly LoopNode[] = [node]) => {
    for (let left = ms; left > 0; left -= 5000) {
      for (const { env } of nodes) env.advance(Math.min(left, 5000))
      await loop.settled()
    }
  }
  /** Lets time pass while bytes of the peers keep arriving, so that their links stay. */
  const hold = async (ms: number, ...peers: HandPeer[]) => {
    for (let left = ms; left > 0; left -= 5000) {
      for (const { its } of peers) its.receivedBytes = (its.receivedBytes ?? 0) + 1
      await pass(Math.min(left, 5000))
    }
  }
  const linked = async (greeting: Partial<Hello> = {}) => {
    const peer = new HandPeer(loop, node)
    await peer.say({ ...hello, ...greeting })
    await peer.say(RESUME, streamFrom(0, true))
    return peer
  }
  /** Links a peer, and ends its first repair. */
  const inStep = async (greeting: Partial<Hello> = {}) => {
    const peer = await linked(greeting)
    const stamp = peer.all('stream')[0]?.horizons[0] ?? 0n
    await peer.say({ kind: 'repaired', key: 0 }, { kind: 'settled', key: 0, seq: 0, stamp })
    return peer
  }
  /** Writes the same data to all paths at once. */
  const write = async (paths: readonly string[], data: string | null = '1') => {
    await node.store.write(paths.map((path) => ({ path, decide: () => data })))
    await loop.settled()
  }
  const restart = async () => {
    await node.sync.stop()
    return start(node.engine)
  }
  const told = (type: SyncEvent['type']) => events.filter((event) => event.type === type)
  return { loop, node, start, restart, pass, hold, linked, inStep, write, told }
}
