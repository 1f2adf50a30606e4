import { WebSocket } from 'ws'
import { connectBare, startBare } from '../lib/bare.ts'
import { startEtcd } from '../lib/etcd.ts'
import { median } from '../lib/figures.ts'
import { NatsClient, startNats } from '../lib/nats.ts'
import { inStep, startNode, untilStatus } from '../lib/node.ts'
import { isInstalled } from '../lib/program.ts'
import { builtClient } from '../lib/side.ts'
import type { Row } from './row.ts'

const NODES = 3
const ROUNDS = 10
const WRITES = 100
const BARE = 'bare Node: append, fdatasync and send, on both'
/** These rounds don't count: Node compiles the code of all sides during the first thousands of writes. */
const WARMUP_ROUNDS = 30

/** Writes to one node, with a client of another one that watches. */
interface Pair {
  write(value: string): Promise<unknown>
  /** Resolves with the next value that the other client is shown. */
  next(): Promise<string>
  stop(): Promise<void>
}

async function skerry(): Promise<Pair> {
  const leader = await startNode('--id', 'leader')
  const followers = [await startNode('--id', 'one', '--leader', leader.url)]
  while (followers.length < NODES - 1) {
    followers.push(await startNode('--id', `n${followers.length}`, '--leader', leader.url))
  }
  for (const node of followers) await untilStatus(node, inStep)
  const { connect } = await builtClient()
  const [writer, reader] = [leader, followers[0]!].map(({ url }) => connect(url, { WebSocket }))
  const values = new Values()
  reader!.watch<{ value: string }>('live/one', (entry) => {
    if (entry !== null) values.push(entry.data.value)
  })
  return {
    write: (value) => writer!.set('live/one', { value }),
    next: () => values.next(),
    stop: async () => {
      await writer!.close()
      await reader!.close()
      for (const node of [...followers, leader]) await node.stop()
    },
  }
}

async function etcd(): Promise<Pair> {
  const cluster = await startEtcd(NODES)
  const values = new Values()
  await cluster.watch('live/one', (answer) => values.push(answer))
  return {
    write: (value) => cluster.write('live/one', value),
    next: () => values.next(),
    stop: cluster.stop,
  }
}

async function nats(): Promise<Pair> {
  const servers = await startNats(NODES)
  const [writer, reader] = await Promise.all(
    servers.ports.slice(0, 2).map((port) => NatsClient.connect(port)),
  )
  const values = new Values()
  await reader!.watch((value) => values.push(value))
  return {
    write: (value) => writer!.put('live/one', value),
    next: () => values.next(),
    stop: async () => {
      writer!.close()
      reader!.close()
      await servers.stop()
    },
  }
}

/** The least: each process appends to a log, syncs that, and passes the message on. */
async function bare(): Promise<Pair> {
  const leader = await startBare('relay')
  const followers = [await startBare('relay', `${leader.port}`)]
  while (followers.length < NODES - 1) followers.push(await startBare('relay', `${leader.port}`))
  const [writer, reader] = [await connectBare(leader), await connectBare(followers[0]!)]
  const values = new Values()
  reader.on('message', (message: Buffer) => values.push(message.toString()))
  return {
    write: async (value) => writer.send(value),
    next: () => values.next(),
    stop: async () => {
      for (const side of [...followers, leader]) await side.stop()
    },
  }
}

class Values {
  #waiting: (value: string) => void = () => undefined

  push(value: string): void {
    this.#waiting(value)
  }

  next(): Promise<string> {
    return new Promise((resolve) => (this.#waiting = resolve))
  }
}

/** The middle one of the times from a write to its arrival, in milliseconds. */
async function delayMs(pair: Pair, round: number): Promise<number> {
  const times: number[] = []
  for (let n = 0; n < WRITES; n++) {
    const value = `${round} ${n} `.padEnd(150, 'x')
    const start = performance.now()
    const written = pair.write(value)
    while (!(await pair.next()).includes(value));
    times.push(performance.now() - start)
    await written
  }
  return median(times)
}

/** Measures the time until a client of another node sees a write. */
export async function* seenElsewhere(): AsyncGenerator<Row> {
  const pairs = new Map([
    ['skerry', await skerry()],
    [BARE, await bare()],
  ])
  if (isInstalled('etcd')) pairs.set('etcd, 3 members', await etcd())
  if (isInstalled('nats-server')) pairs.set('NATS KV, 3 replicas', await nats())
  const delays = new Map([...pairs.keys()].map((name) => [name, [] as number[]]))
  for (let round = -WARMUP_ROUNDS; round < ROUNDS; round++) {
    for (const [name, pair] of pairs) {
      const took = await delayMs(pair, round)
      if (round >= 0) delays.get(name)!.push(took)
    }
  }
  for (const pair of pairs.values()) await pair.stop()
  const [ours, least, ...peers] = [...delays].map(([name, of]) => ({ name, value: median(of) }))
  yield {
    question: 'write on one node → seen by a client of another, p50',
    ...{ ours: ours!.value, unit: 'ms', peers, bare: least! },
    ...(isInstalled('etcd') && { goal: { bound: '≤', value: 0.8 } }),
  }
}
