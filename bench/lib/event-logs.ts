import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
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
const REPLICAS = 3
const PATIENCE_MS = 120_000

/** A log on three servers, which answer a put once two of them have synced it. */
export interface ReplicatedLog {
  readonly pids: readonly number[]
  put(event: string): Promise<unknown>
  putMany(events: readonly string[]): Promise<unknown>
  /** Reads the whole log, which has `count` events. */
  read(count: number): Promise<unknown>
  /** Has a new consumer take the first `count` events, and save its progress for each event or for each batch. */
  consume(count: number, inBatches: boolean): Promise<unknown>
  /** Has a new consumer with replicated progress take the whole log of `count` events, in batches. */
  share(count: number): Promise<unknown>
  /** Restarts the servers with a new consumer for `post`, which goes on until they stop. */
  preparePost?(): Promise<unknown>
  /** Like `share`, for a consumer in another process. */
  post(count: number): Promise<unknown>
  /** Does the background work that is normally done by the time of a read. */
  sweep?(): Promise<unknown>
  stop(): Promise<void>
}

interface Posted {
  readonly data: { readonly events: readonly { readonly key: string }[] }
}

/** Plain JavaScript, so that no loader runs in the measured processes. */
const NODE_PROGRAM = `
  import { createServer } from '${new URL('../../dist/src/index.js', import.meta.url).href}'
  const options = JSON.parse(process.argv[1])
  let node = await createServer(options)
  process.on('disconnect', () => process.exit())
  let shared
  process.on('message', async ({ step, name, count, inBatches, consumers }) => {
    if (step === 'stop') return node.close().then(() => process.send('stopped'))
    if (step === 'start') {
      node = await createServer({ ...options, consumers })
      return node.listen().then(() => process.send('listening'))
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

export async function skerryLog(): Promise<ReplicatedLog> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const ports = await Promise.all(Array.from({ length: REPLICAS }, freePort))
  const urls = ports.map((port) => `http://127.0.0.1:${port}`)
  const timeouts = { replicaTimeoutMs: 20_000, putTimeoutMs: 30_000, closeGraceMs: 40_000 }
  const nodes = ports.map((port, n) => {
    const options = {
      ...{ port, data: join(dir, `${n}`), cluster: n === 0 ? {} : { registry: urls[0] } },
      events: { replicationFactor: REPLICAS, ...timeouts },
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
    const url = new URL(`/_skerry${path}`, at)
    const reply = await exchange({
      url,
      method,
      body,
      headers: path === '/consumers' ? { 'content-type': 'application/json' } : {},
      agents,
      timeoutMs: PATIENCE_MS,
      maxBytes: 1e9,
    })
    if (reply.status >= 300) throw new Error(reply.body)
    return reply.body
  }
  for (const url of urls) {
    for (const { signal } = inTime(); ; await elapsed(200)) {
      const status = JSON.parse(
        await ask('GET', '/events/status', undefined, url),
      ) as CoordinatorStatus
      if (status.peers === REPLICAS - 1 && !status.refilling) break
      signal.throwIfAborted()
    }
  }
  const tellAll = (message: object) => {
    for (const node of nodes) node.send(message)
    return Promise.all(nodes.map((node) => once(node, 'message', inTime())))
  }
  const untilShared = async () => {
    const hasShare = ([share]: unknown[]) => Number(share) > 0.33
    const { signal } = inTime()
    while (!(await tellAll({ step: 'work' })).every(hasShare)) {
      signal.throwIfAborted()
      await elapsed(500)
    }
  }
  const received = new Set<string>()
  const receiver = createServer((request, response) => {
    void json(request).then((body) => {
      for (const { key } of (body as Posted).data.events) received.add(key)
      response.end()
    })
  })
  await once(receiver.listen(0, '127.0.0.1'), 'listening')
  let consumers = 0
  return {
    pids: nodes.map(({ pid }) => pid!),
    put: (event) => ask('POST', '/events', event),
    putMany: (events) =>
      ask('POST', '/events/batch', events.map((one) => `{"event":${one}}`).join('\n')),
    async read(count) {
      const found = (await ask('GET', '/events')).split('\n').length - 1
      if (found !== count) throw new Error(`the scan has ${found} of ${count} events`)
    },
    consume(count, inBatches) {
      nodes[0]!.send({ name: `c${++consumers}`, count, inBatches })
      return once(nodes[0]!, 'message', inTime())
    },
    async share(count) {
      await untilShared()
      const { signal } = inTime()
      const take = (handled: number) => (count -= handled)
      const name = `c${++consumers}`
      for (const node of nodes) node.on('message', take).send({ step: 'share', name })
      for (; count > 0; await elapsed(20)) signal.throwIfAborted()
      for (const node of nodes) node.off('message', take)
      await tellAll({ step: 'close' })
    },
    async preparePost() {
      const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`
      const secretFile = join(dir, 'secret')
      writeFileSync(secretFile, `whsec_${randomBytes(32).toString('base64')}`, { mode: 0o600 })
      // A second reset of one name would also count the deletion of its earlier progress.
      const consumer = { url, secretFile, by: 'text', from: 'now', batchSize: BATCH }
      await tellAll({ step: 'stop' })
      await tellAll({ step: 'start', consumers: { [`c${++consumers}`]: consumer } })
      await untilShared()
    },
    async post(count) {
      const reset = { name: `c${consumers}`, action: 'reset', from: 'start' }
      received.clear()
      await ask('POST', '/consumers', JSON.stringify(reset))
      for (const { signal } = inTime(); received.size < count; await elapsed(20))
        signal.throwIfAborted()
    },
    async sweep() {
      for (const url of urls) await ask('POST', '/events/repair', '', url)
    },
    async stop() {
      agents.destroy()
      for (const node of nodes) if (node.kill('SIGKILL')) await once(node, 'exit')
      receiver.close()
      rmSync(dir, { recursive: true })
    },
  }
}

export async function natsLog(): Promise<ReplicatedLog> {
  const servers = await startNats(REPLICAS)
  const first = await NatsClient.connect(servers.ports[0]!)
  const stream = { name: 'log', subjects: ['log'], num_replicas: REPLICAS, storage: 'file' }
  const client = await NatsClient.connect(servers.ports[await first.makeStream(stream)]!)
  first.close()
  const request = (subject: string, text: string) =>
    client.together(() => client.request(subject, text))
  let consumers = 0
  const pull = async (count: number, policy: 'none' | 'explicit' | 'all') => {
    const name = `c${++consumers}`
    const kept =
      policy === 'none'
        ? { num_replicas: 1, mem_storage: true }
        : { durable_name: name, ack_wait: PATIENCE_MS * 1e6 }
    const config = { name, ack_policy: policy, ...kept }
    await request(
      `$JS.API.CONSUMER.CREATE.log.${name}`,
      JSON.stringify({ stream_name: 'log', config }),
    )
    const batch = policy === 'explicit' ? 1 : BATCH
    for (let left = count; left > 0; left -= batch) {
      const replies = await client.pull('log', name, Math.min(batch, left))
      if (policy !== 'none') await request(replies.at(-1)!, '+ACK')
    }
  }
  return {
    pids: servers.pids,
    put: (event) => request('log', event),
    putMany: (events) => Promise.all(events.map((event) => request('log', event))),
    read: (count) => pull(count, 'none'),
    consume: (count, inBatches) => pull(count, inBatches ? 'all' : 'explicit'),
    share: (count) => pull(count, 'all'),
    post: (count) => pull(count, 'all'),
    async stop() {
      client.close()
      await servers.stop()
    },
  }
}
