import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { freePort, Program } from './program.ts'

const BUCKET = 'bench'
const STREAM = `KV_${BUCKET}`
const MAX_PULL_RETRIES = 1000

/** The time that the servers may take to find each other and agree on a leader. */
const CLUSTER_MS = 30_000

let clients = 0

/** Some NATS servers with a bucket of keys and values that each of them has, and syncs at each write. */
export interface NatsServers {
  readonly ports: readonly number[]
  readonly pids: readonly number[]
  stop(): Promise<void>
}

export async function startNats(replicas: number): Promise<NatsServers> {
  const ports: number[] = []
  const routes: number[] = []
  for (let n = 0; n < replicas; n++) {
    ports.push(await freePort())
    routes.push(await freePort())
  }
  const servers = await Promise.all(
    ports.map((port, n) =>
      Program.start('nats-server', port, (dir) => {
        const file = join(dir, 'server.conf')
        writeFileSync(file, configuration({ n, port, dir, routes }))
        return ['-c', file]
      }),
    ),
  )
  const client = await NatsClient.connect(ports[0]!)
  await client.makeBucket(replicas)
  client.close()
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.stop()))
  }
  return { ports, pids: servers.map(({ pid }) => pid), stop }
}

function configuration(of: { n: number; port: number; dir: string; routes: readonly number[] }) {
  const { n, port, dir, routes } = of
  const others = routes.map((route) => `nats://127.0.0.1:${route}`).join(', ')
  const cluster = `cluster { name: bench, listen: "127.0.0.1:${routes[n]!}", routes: [${others}] }`
  return [
    `server_name: n${n}`,
    `listen: "127.0.0.1:${port}"`,
    `jetstream { store_dir: "${dir}", sync_interval: always }`,
    ...(routes.length > 1 ? [cluster] : []),
  ].join('\n')
}

/** As much of the protocol of NATS as a bucket and a stream take. */
export class NatsClient {
  readonly #socket: Socket
  /** Ends the subjects that this client listens to, or each client would get the replies to all. */
  readonly #id = ++clients
  readonly #waiting = new Map<string, (text: string) => void>()
  #watcher: (text: string, reply?: string) => void = () => undefined
  #repeatPull: () => void = () => undefined
  #pending = ''
  #lastId = 0

  constructor(socket: Socket) {
    this.#socket = socket
    socket.setEncoding('latin1').on('data', (text: string) => this.#read(text))
    socket.write('CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n')
    socket.write(`SUB inbox.*.${this.#id} 1\r\nSUB watched.${this.#id} 2\r\n`)
  }

  static async connect(port: number): Promise<NatsClient> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true })
    await once(socket, 'connect')
    return new NatsClient(socket)
  }

  async makeBucket(replicas: number): Promise<void> {
    const config = {
      ...{ name: STREAM, subjects: [`$KV.${BUCKET}.>`], num_replicas: replicas },
      ...{ storage: 'file', max_msgs_per_subject: 1, discard: 'new', allow_rollup_hdrs: true },
    }
    await this.makeStream(config)
  }

  /** Returns the index of the server that leads the stream. */
  async makeStream(config: { readonly name: string }): Promise<number> {
    const deadline = performance.now() + CLUSTER_MS
    for (;;) {
      const asked = this.#ask(`$JS.API.STREAM.CREATE.${config.name}`, JSON.stringify(config))
      // Before there is a leader, nobody answers.
      const late = new Promise<string>((resolve) => setTimeout(resolve, 1000, '"error"'))
      const answer = await Promise.race([asked, late])
      if (!answer.includes('"error"')) return Number(/"leader":"n(\d+)"/.exec(answer)?.[1] ?? 0)
      if (performance.now() > deadline) throw new Error(`NATS makes no stream: ${answer}`)
      await new Promise((resolve) => setTimeout(resolve, 200))
    }
  }

  /** Calls the listener with each value that is put from now on. */
  async watch(listener: (value: string) => void): Promise<void> {
    this.#watcher = listener
    const config = {
      ...{ deliver_subject: `watched.${this.#id}`, deliver_policy: 'new', ack_policy: 'none' },
      ...{ mem_storage: true, num_replicas: 1 },
    }
    const request = JSON.stringify({ stream_name: STREAM, config })
    const answer = await this.#ask(`$JS.API.CONSUMER.CREATE.${STREAM}`, request)
    if (answer.includes('"error"')) throw new Error(answer)
  }

  async put(key: string, value: string): Promise<void> {
    await this.request(`$KV.${BUCKET}.${key.replace('/', '.')}`, value)
  }

  /** Fetches messages from a pull consumer, and returns the subjects that acknowledge them. */
  pull(stream: string, consumer: string, batch: number): Promise<string[]> {
    return new Promise((resolve, reject) => {
      const replies: string[] = []
      let retries = 0
      this.#watcher = (_text, reply) => {
        if (reply !== undefined && replies.push(reply) === batch) resolve(replies)
      }
      const subject = `$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`
      const send = () => this.publish(subject, `${batch}`, `watched.${this.#id}`)
      // A new consumer can be confirmed before this server knows which other one runs it.
      this.#repeatPull = () => {
        if (++retries <= MAX_PULL_RETRIES) setTimeout(send, 10)
        else reject(new Error(`NATS keeps refusing a pull from consumer ${consumer}`))
      }
      send()
    })
  }

  /** Calls `send`, and sends all requests of this tick in one write. */
  together<T>(send: () => T): T {
    this.#socket.cork()
    process.nextTick(() => this.#socket.uncork())
    return send()
  }

  async request(subject: string, text: string): Promise<void> {
    const answer = await this.#ask(subject, text)
    if (answer.includes('"error"')) throw new Error(answer)
  }

  publish(subject: string, text: string, reply = ''): void {
    this.#socket.write(`PUB ${subject} ${reply} ${text.length}\r\n${text}\r\n`)
  }

  close(): void {
    this.#socket.destroy()
  }

  #ask(subject: string, text: string): Promise<string> {
    const inbox = `inbox.${++this.#lastId}.${this.#id}`
    this.publish(subject, text, inbox)
    return new Promise((resolve) => this.#waiting.set(inbox, resolve))
  }

  #read(text: string): void {
    this.#pending += text
    let at = 0
    for (;;) {
      const end = this.#pending.indexOf('\r\n', at)
      if (end === -1) break
      const words = this.#pending.slice(at, end).split(' ')
      const next = end + 2
      if (words[0] === 'MSG' || words[0] === 'HMSG') {
        const length = Number(words.at(-1))
        if (this.#pending.length < next + length + 2) break
        this.#take(words, this.#pending.slice(next, next + length))
        at = next + length + 2
      } else {
        if (words[0] === 'PING') this.#socket.write('PONG\r\n')
        at = next
      }
    }
    this.#pending = this.#pending.slice(at)
  }

  #take([kind, subject = '', subscription, ...rest]: readonly string[], text: string): void {
    // Nothing is published with headers here, so these are a status, such as 503 for "no responders".
    if (kind === 'HMSG') {
      if (subscription === '2') return this.#repeatPull()
      text = JSON.stringify({ error: text })
    }
    if (subscription === '2') return this.#watcher(text, rest.at(-2) || undefined)
    this.#waiting.get(subject)?.(text)
    this.#waiting.delete(subject)
  }
}
