import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BareWrite, connectBare, startBare } from '../lib/bare.ts'
import { startEtcd } from '../lib/etcd.ts'
import { NatsClient, startNats } from '../lib/nats.ts'
import { clientOf, type ServedNode, startNode } from '../lib/node.ts'
import { isInstalled } from '../lib/program.ts'
import { type WriteOne, writeRates } from '../lib/rate.ts'
import { startRedis } from '../lib/redis-watch.ts'
import type { Row } from './row.ts'

const BARE = 'bare Node: JSON over a WebSocket into a synced log'

interface Writer {
  readonly write: WriteOne
  stop(): Promise<void>
}

async function skerry(node: ServedNode): Promise<Writer> {
  const client = await clientOf(node)
  const stop = async (): Promise<void> => {
    await client.close()
    await node.stop()
  }
  return { write: (key, value) => client.set(key, { value }), stop }
}

async function redis(): Promise<Writer> {
  const directory = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const redis = await startRedis({ directory })
  return {
    write: (key, value) => redis.client.set(key, value),
    stop: async () => {
      redis.stop()
      // Its log may be written to a moment longer.
      await new Promise((resolve) => setTimeout(resolve, 200))
      rmSync(directory, { recursive: true, force: true })
    },
  }
}

async function nats(): Promise<Writer> {
  const servers = await startNats(1)
  const client = await NatsClient.connect(servers.ports[0]!)
  const stop = async (): Promise<void> => {
    client.close()
    await servers.stop()
  }
  return { write: (key, value) => client.put(key, value), stop }
}

/** The least: JSON over the same socket, and a log. Writes of a turn travel together, as the client sends them. */
async function bare(): Promise<Writer> {
  const side = await startBare('writes')
  const socket = await connectBare(side)
  let answers = new Map<number, () => void>()
  let turn: BareWrite[] = []
  let last = 0
  const send = (): void => {
    socket.send(JSON.stringify(turn))
    turn = []
  }
  socket.on('message', (message: Buffer) => {
    for (const id of JSON.parse(message.toString()) as number[]) {
      answers.get(id)!()
      answers.delete(id)
    }
    // The client of Skerry does the same, see `client/requests.ts`.
    if (answers.size === 0) answers = new Map()
  })
  const write = (path: string, value: string): Promise<void> =>
    new Promise((resolve) => {
      answers.set(++last, resolve)
      if (turn.length === 0) queueMicrotask(send)
      turn.push({ id: last, path, data: { value } })
    })
  return { write, stop: () => side.stop() }
}

const peers = {
  'redis-server': ['Redis, appendfsync always, pipelined', redis],
  etcd: ['etcd', () => startEtcd(1)],
  'nats-server': ['NATS KV, sync_interval always', nats],
} as const

/** Measures durable writes of one client over its socket, with 64 under way. */
export async function* socketWrites(): AsyncGenerator<Row> {
  const writers = new Map([['skerry', await skerry(await startNode())]])
  for (const [program, [name, start]] of Object.entries(peers)) {
    if (isInstalled(program)) writers.set(name, await start())
  }
  writers.set(BARE, await bare())
  const write = [...writers].map(([name, { write }]) => [name, write] as const)
  const rates = await writeRates(Object.fromEntries(write))
  for (const writer of writers.values()) await writer.stop()
  const ours = rates.get('skerry')!
  const least = rates.get(BARE)!
  for (const name of ['skerry', BARE]) rates.delete(name)
  yield {
    question: 'durable writes of one client over its socket, 64 at once',
    ...{ ours, unit: 'writes/s', peers: [...rates].map(([name, value]) => ({ name, value })) },
    bare: { name: BARE, value: least },
    ...(isInstalled('redis-server') && { goal: { bound: '≥', value: 0.5 } }),
  }
}
