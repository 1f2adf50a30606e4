import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import type { CoordinatorStatus } from '../../src/events.ts'
import { Agents, exchange } from '../../src/runtime/http.ts'
import { elapsed } from './load.ts'
import { NatsClient, startNats } from './nats.ts'
import { freePort } from './program.ts'

export const BATCH = 500
/** The puts that are in flight at a time. */
export const CALLERS = 32
const REPLICAS = 3
const PATIENCE_MS = 120_000

/** A log on three servers, which answer a put once two of them have synced it. */
export interface ReplicatedLog {
  readonly pids: readonly number[]
  /** Puts events one by one, from {@link CALLERS} callers in one program. */
  putFromProgram(events: readonly string[]): Promise<unknown>
  /** Puts events one by one, from clients with a connection each. */
  putFromClients(events: readonly string[], clients: number): Promise<unknown>
  putMany(events: readonly string[]): Promise<unknown>
  /** Reads the whole log, which has `count` events. */
  read(count: number): Promise<unknown>
  /** Has a new consumer take the first `count` events, and save its progress for each event or for each batch. */
  consume(count: number, inBatches: boolean): Promise<unknown>
  /** Has three members share a new consumer, which takes the whole log of `count` events in batches. */
  share(count: number): Promise<unknown>
  /** Does the background work that is normally done by the time of a read. */
  sweep?(): Promise<unknown>
  stop(): Promise<void>
}

/** A log whose servers share a running consumer, which posts to a URL. */
export interface PostingLog extends ReplicatedLog {
  /** Has the receiver keep each member waiting, so that further events pile up unread. */
  hold(): Promise<void>
  /** Lets the receiver answer, and waits until it has `count` further events. */
  release(count: number): Promise<void>
}

interface Posted {
  readonly data: { readonly events: readonly { readonly key: string }[] }
}

/** How the clients of a NATS consumer fetch and acknowledge. */
interface Pulling {
  readonly policy: 'none' | 'explicit' | 'all'
  readonly batch?: number
  readonly pullers?: number
}

/** Plain JavaScript, so that no loader runs in the measured processes. */
const NODE_PROGRAM = `
  import { createServer } from '${new URL('../../dist/src/index.js', import.meta.url).href}'
  import { generateKey } from '${new URL('../../dist/src/events.js', import.meta.url).href}'
  const options = JSON.parse(process.argv[1])
  const node = await createServer(options)
  process.on('disconnect', () => process.exit())
  let shared
  process.on('message', async ({ step, name, count, inBatches, events }) => {
    if (step === 'put') {
      const call = async () => {
        while (events.length > 0) await node.events.put(generateKey(), events.pop())
      }
      await Promise.all(Array.from({ length: ${CALLERS} }, call))
      return process.send('done')
    }
    if (step === 'work') {
      const cluster = await node.joined()
      await cluster.worker(node.status().id).start()
      return process.send(cluster.worker(node.status().id).shareOfSlots())
    }
    if (step === 'share') {
      const options = { worker: node.cluster.worker(node.status().id), by: 'text', from: '' }
      return (shared = node.events.consumeBatches(name, ({ length }) => process.send(length), options))
    }
    if (step === 'close') return shared.close().then(() => process.send('done'))
    const take = (events) => {
      count -= inBatches ? events.length : 1
      if (count <= 0) consumer.close().then(() => process.send('done'))
    }
    const consumer = node.events[inBatches ? 'consumeBatches' : 'consume'](name, take, { from: '' })
  })
  await node.listen()
  process.send('listening')`

export function newEvent(): string {
  return `{"celsius":21,"text":"${randomBytes(88).toString('hex')}"}`
}

/** @param url the receiver of a shared consumer that runs from the start */
export async function skerryLog(url?: string): Promise<ReplicatedLog> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const ports = await Promise.all(Array.from({ length: REPLICAS }, freePort))
  const urls = ports.map((port) => `http://127.0.0.1:${port}`)
  const timeouts = { replicaTimeoutMs: 20_000, putTimeoutMs: 30_000, closeGraceMs: 40_000 }
  const secretFile = join(dir, 'secret')
  writeFileSync(secretFile, `whsec_${randomBytes(32).toString('base64')}`, { mode: 0o600 })
  const posted = { url, secretFile, by: 'text', from: 'start', batchSize: BATCH, timeoutMs: 60_000 }
  const nodes = ports.map((port, n) => {
    const options = {
      ...{ port, data: join(dir, `${n}`), cluster: n === 0 ? {} : { registry: urls[0] } },
      events: { replicationFactor: REPLICAS, ...timeouts },
      ...(url !== undefined && { consumers: { posted } }),
    }
    const args = [
      '--no-warnings',
      '--input-type=module',
      '-e',
      NODE_PROGRAM,
      JSON.stringify(options),
    ]
    return spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  })
  const inTime = () => ({ signal: AbortSignal.timeout(PATIENCE_MS) })
  await Promise.all(nodes.map((node) => once(node, 'message', inTime())))
  const agents = new Agents()
  const ask = async (method: string, path: string, body?: string, at = urls[0]) => {
    const reply = await exchange({
      url: new URL(`/_skerry${path}`, at),
      method,
      body,
      headers: {},
      agents,
      timeoutMs: PATIENCE_MS,
      maxBytes: 1e9,
    })
    if (reply.status >= 300) throw new Error(reply.body)
    return reply.body
  }
  for (const at of urls) {
    await until(async () => {
      const status = await ask('GET', '/events/status', undefined, at)
      const { peers, refilling } = JSON.parse(status) as CoordinatorStatus
      return peers === REPLICAS - 1 && !refilling
    })
  }
  const tellAll = (message: object) => {
    for (const node of nodes) node.send(message)
    return Promise.all(nodes.map((node) => once(node, 'message', inTime())))
  }
  const hasShare = ([share]: unknown[]) => Number(share) > 0.33
  await until(async () => (await tellAll({ step: 'work' })).every(hasShare))
  const tellFirst = (message: object) => {
    nodes[0]!.send(message)
    return once(nodes[0]!, 'message', inTime())
  }
  let consumers = 0
  return {
    pids: nodes.map(({ pid }) => pid!),
    putFromProgram: (events) =>
      tellFirst({ step: 'put', events: events.map((text) => JSON.parse(text) as unknown) }),
    putFromClients: (events, clients) =>
      putSingly(events, clients, (event) => ask('POST', '/events', event)),
    putMany: (events) =>
      ask('POST', '/events/batch', events.map((one) => `{"event":${one}}`).join('\n')),
    async read(count) {
      const found = (await ask('GET', '/events')).split('\n').length - 1
      if (found !== count) throw new Error(`the scan has ${found} of ${count} events`)
    },
    consume: (count, inBatches) => tellFirst({ name: `c${++consumers}`, count, inBatches }),
    async share(count) {
      const take = (handled: number) => (count -= handled)
      const name = `c${++consumers}`
      for (const node of nodes) node.on('message', take).send({ step: 'share', name })
      await until(() => count <= 0)
      for (const node of nodes) node.off('message', take)
      await tellAll({ step: 'close' })
    },
    async sweep() {
      for (const at of urls) await ask('POST', '/events/repair', '', at)
    },
    async stop() {
      agents.destroy()
      for (const node of nodes) if (node.kill('SIGKILL')) await once(node, 'exit')
      rmSync(dir, { recursive: true })
    },
  }
}

export async function postingLog(): Promise<PostingLog> {
  const received = new Set<string>()
  let held: ServerResponse[] | undefined
  const receiver = createServer((request, response) => {
    void json(request).then((body) => {
      for (const { key } of (body as Posted).data.events) received.add(key)
      if (held) held.push(response)
      else response.end()
    })
  })
  await once(receiver.listen(0, '127.0.0.1'), 'listening')
  const log = await skerryLog(`http://127.0.0.1:${(receiver.address() as AddressInfo).port}`)
  let expected = 0
  return {
    ...log,
    async hold() {
      held = []
      // Enough for each member to own one.
      const events = Array.from({ length: 100 }, newEvent)
      expected += events.length
      await log.putMany(events)
      await until(() => held!.length === REPLICAS)
    },
    async release(count) {
      expected += count
      for (const response of held!) response.end()
      held = undefined
      await until(() => received.size === expected)
    },
    async stop() {
      await log.stop()
      receiver.close()
    },
  }
}

export async function natsLog(): Promise<ReplicatedLog> {
  const servers = await startNats(REPLICAS)
  const first = await NatsClient.connect(servers.ports[0]!)
  const stream = { name: 'log', subjects: ['log'], num_replicas: REPLICAS, storage: 'file' }
  const leader = servers.ports[await first.makeStream(stream)]!
  first.close()
  const clients = await Promise.all(
    Array.from({ length: CALLERS }, () => NatsClient.connect(leader)),
  )
  const request = (subject: string, text: string, client = clients[0]!) =>
    client.together(() => client.request(subject, text))
  let consumers = 0
  const pull = async (count: number, { policy, batch = BATCH, pullers = 1 }: Pulling) => {
    const name = `c${++consumers}`
    const kept =
      policy === 'none'
        ? { num_replicas: 1, mem_storage: true }
        : { durable_name: name, ack_wait: PATIENCE_MS * 1e6, max_ack_pending: -1 }
    const config = { name, ack_policy: policy, ...kept }
    await request(
      `$JS.API.CONSUMER.CREATE.log.${name}`,
      JSON.stringify({ stream_name: 'log', config }),
    )
    const work = async (client: NatsClient) => {
      while (count > 0) {
        const size = Math.min(batch, count)
        count -= size
        const replies = await client.pull('log', name, size)
        const last = replies.pop()!
        if (policy === 'explicit')
          client.together(() => replies.forEach((reply) => client.publish(reply, '+ACK')))
        if (policy !== 'none') await request(last, '+ACK', client)
      }
    }
    await Promise.all(clients.slice(0, pullers).map(work))
  }
  return {
    pids: servers.pids,
    putFromProgram: (events) => putSingly(events, CALLERS, (event) => request('log', event)),
    putFromClients: (events, count) =>
      putSingly(events, count, (event, caller) => request('log', event, clients[caller])),
    putMany: (events) => Promise.all(events.map((event) => request('log', event))),
    read: (count) => pull(count, { policy: 'none' }),
    consume: (count, inBatches) =>
      pull(count, inBatches ? { policy: 'all' } : { policy: 'explicit', batch: 1 }),
    // With the policy `all`, one puller would acknowledge the unfinished events of the others.
    share: (count) => pull(count, { policy: 'explicit', pullers: REPLICAS }),
    async stop() {
      for (const client of clients) client.close()
      await servers.stop()
    },
  }
}

/** Has each caller put the next event as soon as its last one is answered. */
async function putSingly(
  events: readonly string[],
  callers: number,
  put: (event: string, caller: number) => Promise<unknown>,
): Promise<void> {
  const left = events.values()
  const call = async (_: unknown, caller: number) => {
    for (const event of left) await put(event, caller)
  }
  await Promise.all(Array.from({ length: callers }, call))
}

async function until(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(PATIENCE_MS)
  while (!(await isTrue())) {
    signal.throwIfAborted()
    await elapsed(50)
  }
}
