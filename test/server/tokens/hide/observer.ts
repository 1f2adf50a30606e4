import { once } from 'node:events'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { WebSocket } from 'ws'
import { type Client, connect } from '../../../../src/client.ts'
import { HashTree, type Packed } from '../../../../src/core/hash-tree.ts'
import { helloIn } from '../../../../src/core/protocol/greeting.ts'
import { unpacked } from '../../../../src/client/offline/replica/version.ts'
import { LinkProxy } from '../../../../src/testing.ts'
import { directory } from '../../directory.ts'

/** Replaces what differs between any two runs: timestamps, generated ids, and the versions of watches. */
function withoutTimes(text: string): string {
  return text
    .replace(/(?<=after=)[\w-]+/, (cursor) => Buffer.from(cursor, 'base64url').toString())
    .replace(/"(version|previous)":"\w+"/g, '"$1":"…"')
    .replace(/(?<=wages\/|"index":"|\d )[\da-f]{24}\b/g, '…')
    .replace(/\b[\da-f]{16}(?=[\da-f]{8}\b)|\b\d{19}\b|\b\d{13}\b/g, '…')
}

export const QUICK = { interval: 2, timeout: 20_000 }

/** A user who notes all that they receive: over REST, on a socket, and on a device in offline mode. */
export class Observer {
  readonly transcript: string[] = []
  readonly #url: string
  readonly #token: string
  readonly #watches: (readonly [op: string, target: string])[] = []
  /** The messages that have not been noted yet, by the id of their request. */
  readonly #messages = new Map<number, string[]>()
  #socket!: WebSocket
  #lastId = 0

  constructor(url: string, token: string) {
    this.#url = url
    this.#token = token
  }

  note(what: string, received: unknown): void {
    const text =
      typeof received === 'string'
        ? received
        : JSON.stringify(received, (_, value: unknown) => (typeof value === 'bigint' ? '…' : value))
    this.transcript.push(withoutTimes(`${what} → ${text}`))
  }

  async ask(method: string, target: string, body?: unknown, type = 'application/json') {
    const response = await fetch(`${this.#url}/${target}`, {
      method,
      headers: { authorization: `Bearer ${this.#token}`, 'content-type': type },
      body: body === undefined ? undefined : JSON.stringify(body),
    })
    const headers = [...response.headers].filter(([name]) => /^(etag|link|skerry-)/.test(name))
    const answer = `${response.status} ${headers.join(' ')} ${await response.text()}`
    this.note(`${method} ${target} ${JSON.stringify(body)}`, answer)
    return answer
  }

  async connect(watches: readonly (readonly [op: string, target: string])[]): Promise<void> {
    const url = `${this.#url.replace('http', 'ws')}/_skerry/live?protocol=2`
    this.#socket = new WebSocket(url, { headers: { authorization: `Bearer ${this.#token}` } })
    this.#socket.setMaxListeners(0)
    this.#socket.on('message', (message: Buffer) => {
      const [id, ...rest] = message.toString().split('\n')
      this.#messages.getOrInsert(Number(id), []).push(rest.join('\n'))
    })
    const { rights, conditional, hidden } = helloIn(`0\n${await this.#take(0)}`)!
    this.note('greeting', { rights, conditional, hidden })
    this.#lastId = watches.length
    for (const [op, target] of watches) this.#send(this.#watches.push([op, target]), op, target)
  }

  /** @param more further fields of the message, as JSON text */
  async tell(op: string, target: string, more = ''): Promise<string> {
    const id = ++this.#lastId
    this.#send(id, op, target, more)
    const answer = await this.#take(id)
    this.note(`${op} ${target} ${more.replace(/"client":"\w+"/, '')}`, answer)
    return answer
  }

  /** Compares a kept list as a device does. Its sums cover timestamps, so they must follow from the entries sent. */
  async checkSums(target: string): Promise<void> {
    const compare = async (held: number) => {
      const id = ++this.#lastId
      this.#send(id, 'compare', target, `,"data":[["",${held}]]`)
      return (JSON.parse(await this.#take(id)) as { result: [string | Packed[]] }).result[0]
    }
    const entries = (await compare(0)) as Packed[]
    const tree = new HashTree()
    for (const entry of entries) tree.set(entry[0], unpacked([...entry], '', 0))
    const sums = await compare(1000)
    if (typeof sums === 'string') expect(sums, `sums of ${target}`).toBe(tree.sums('').join(' '))
    // The order is that of the paths' hashes, which differs for generated ids.
    const texts = entries.map((entry) => withoutTimes(entry.join(' '))).sort()
    this.note(`compare ${target}`, [typeof sums, ...texts])
  }

  /** Notes the frames of all watches. The snapshot for a second subscriber follows those of all writes so far. */
  async noteFrames(): Promise<void> {
    const snapshots = this.#watches.map(async ([op, target]) => {
      const id = ++this.#lastId
      this.#send(id, op, target)
      let snapshot
      do snapshot = await this.#take(id)
      while (snapshot === '{"result":null}')
      this.#send(id, 'unwatch', '')
      return snapshot
    })
    for (const [at, snapshot] of (await Promise.all(snapshots)).entries()) {
      const frames = this.#messages.get(at + 1)?.splice(0) ?? []
      const patches = frames.filter((frame) => frame !== '{"result":null}')
      this.note(this.#watches[at]!.join(' '), [...patches, snapshot].join('\n'))
    }
  }

  close(): void {
    this.#socket?.terminate()
  }

  #send(id: number, op: string, target: string, more = ''): void {
    this.#socket.send(`{"id":${id},"op":"${op}","path":${JSON.stringify(target)}${more}}`)
  }

  async #take(id: number): Promise<string> {
    while (!this.#messages.get(id)?.length) await once(this.#socket, 'message')
    return this.#messages.get(id)!.shift()!
  }
}

/** The user's device, which is connected only while it syncs. */
export class Device {
  client!: Client
  #line!: LinkProxy
  #folder!: string
  readonly #url: string
  readonly #token: string
  readonly #glob: string

  constructor(url: string, token: string, glob: string) {
    this.#url = url
    this.#token = token
    this.#glob = glob
  }

  /** Starts the app with a connection, lets it deliver and catch up, and disconnects it. */
  async sync(): Promise<object> {
    this.#line ??= await LinkProxy.open(this.#url)
    this.#folder ??= await directory()
    await this.client?.close()
    this.#line.heal()
    const options = { WebSocket, token: this.#token, directory: this.#folder, keep: [this.#glob] }
    const client = (this.client = connect(this.#line.url, { ...options, offline: 'device' }))
    await client.sync.caughtUp()
    const list = await client.list(this.#glob)
    this.#line.cut()
    await expect.poll(() => client.sync.state.online, QUICK).toBe(false)
    const { refused, overruled, conflicts } = client.sync.state
    for (const list of ['refused', 'overruled', 'conflicts'] as const)
      await client.sync.dismiss('**', list)
    return { list, refused, overruled, conflicts }
  }

  async readStorage(): Promise<string> {
    await this.client.close()
    const files = await readdir(this.#folder, { recursive: true, withFileTypes: true })
    const read = files
      .filter((file) => file.isFile())
      .map(({ parentPath, name }) => readFile(join(parentPath, name), 'utf8'))
    return (await Promise.all(read)).join('\n')
  }

  async close(): Promise<void> {
    await this.client?.close()
    this.#line?.close()
  }
}
