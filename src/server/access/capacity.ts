import type { FastifyInstance, FastifyReply } from 'fastify'
import type { ServerResponse } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { getHeapStatistics } from 'node:v8'
import { type Entry, sizeOf } from '../../core/entry.ts'
import { clientOf } from './client.ts'
import { Shares } from './shares.ts'

/** Requests and answers below so many bytes are taken as they come: most are. */
export const SMALL_BYTES = 64 * 1024

/** Writes from so many bytes on go to the disk one by one: a small one waits for one of them at most. */
const LARGE_BYTES = 1024 * 1024

/** Parts of the heap for large requests of all callers and of one, and as much again for large answers. */
const ALL_CALLERS = 1 / 4
const ONE_CALLER = 1 / 8

/** The same for a single message of a socket. */
const ONE_MESSAGE = 1 / 12

/** A body is held as bytes, as text, and as what the store makes of it. */
const COPIES = 3

/** Lists that are put together at once, of all callers and of one. */
const LISTS = { total: 16, each: 4 }

/** A client that takes nothing of a large answer for so long is cut off. */
const STUCK_MS = 60_000

type Found = Entry | undefined | Promise<Entry | undefined>

/** Resolves once there is room for an answer of so many characters. */
type Room = (characters: number) => Promise<void>

/** Shares memory and turns of the event loop among the callers of a node. */
export class Capacity {
  /** Bytes of requests while they are received and performed. */
  readonly requests: Shares
  /** Characters that patches and lists hold besides. Whoever has some never waits for {@link requests}. */
  readonly answers: Shares
  readonly lists = new Shares(LISTS)
  readonly #writes = new Shares({ total: 1, each: 1 })
  /** The most characters of a list that is sent in one message. */
  readonly maxMessageCharacters: number
  readonly #holding = new WeakSet<ServerResponse>()
  /** Callers that have just read a large entry, with the turn of their next read. */
  readonly #pauses = new Map<string, Promise<unknown>>()
  #lastTurn: Promise<unknown> = Promise.resolve()

  /** @param heap bytes that the process may use */
  constructor(heap = getHeapStatistics().heap_size_limit) {
    const memory = { total: heap * ALL_CALLERS, each: heap * ONE_CALLER }
    this.maxMessageCharacters = heap * ONE_MESSAGE
    this.requests = new Shares(memory)
    this.answers = new Shares(memory)
  }

  /** Has the body of a large request wait in its connection until there is room for it. */
  guard(app: FastifyInstance): void {
    app.decorate('capacity', { getter: (): Capacity => this })
    const { bodyLimit = 0 } = app.initialConfig
    app.addHook('preParsing', (request, reply, payload, done) => {
      const { headers } = request
      const isChunked = headers['transfer-encoding'] !== undefined
      const bytes = isChunked ? bodyLimit : Number(headers['content-length'] ?? 0)
      // What is above the limit is refused before it is read.
      if (!(bytes > SMALL_BYTES) || bytes > bodyLimit) return done(null, payload)
      const client = clientOf(request.principal, request.ip)
      void this.requests.take(client, COPIES * bytes).then((release) => {
        whenOver(reply.raw, release)
        done(null, payload)
      })
    })
  }

  /** Waits until there is room for a large answer, which is held until the client has taken it. */
  async hold({ request, raw }: FastifyReply, characters: number): Promise<void> {
    if (characters < SMALL_BYTES || this.#holding.has(raw)) return
    this.#holding.add(raw)
    const release = await this.answers.take(clientOf(request.principal, request.ip), characters)
    whenOver(raw, release)
    raw.setTimeout(STUCK_MS, () => raw.destroy())
  }

  /** Reads an entry for an answer. A small one comes at once; a large one ends the caller's turn and waits for room. */
  entry(client: string, read: () => Found, room: Room): Found {
    const pause = this.#pauses.size === 0 ? undefined : this.#pauses.get(client)
    if (pause !== undefined) return pause.then(() => this.entry(client, read, room))
    const admit = (entry: Entry | undefined): Found => {
      if (entry === undefined || sizeOf(entry) < SMALL_BYTES) return entry
      this.#pauses.set(
        client,
        nextTurn().then(() => this.#pauses.delete(client)),
      )
      // The entries of all waiting requests together may not fit into the heap.
      const kept = new WeakRef(entry)
      return room(sizeOf(entry))
        .then(() => this.#ownTurn())
        .then(() => kept.deref() ?? read())
    }
    const found = read()
    return found instanceof Promise ? found.then(admit) : admit(found)
  }

  /** Makes an answer of unknown size in one of the caller's places for lists, and waits there for room. */
  async text(reply: FastifyReply, make: () => Promise<string>): Promise<string> {
    const { principal, ip } = reply.request
    const release = await this.lists.take(clientOf(principal, ip), 1)
    try {
      await this.#ownTurn()
      const text = reply.raw.destroyed ? '' : await make()
      await this.hold(reply, text.length)
      return text
    } finally {
      release()
    }
  }

  /** Performs what takes long in a turn of its own, once there is room for so many characters. */
  async perform<T>(client: string, characters: number, run: () => Promise<T>): Promise<T> {
    const release = await this.answers.take(client, characters)
    const leave = characters < LARGE_BYTES ? undefined : await this.#writes.take(client, 1)
    try {
      await this.#ownTurn()
      return await run()
    } finally {
      leave?.()
      release()
    }
  }

  /** Has a long message of a socket read in a turn of its own, once there is room for it. */
  async read(client: string, bytes: number, read: () => void): Promise<void> {
    const release = await this.requests.take(client, COPIES * bytes)
    try {
      await this.#ownTurn()
      read()
    } finally {
      release()
    }
  }

  #ownTurn(): Promise<unknown> {
    this.#lastTurn = this.#lastTurn.then(() => nextTurn())
    return this.#lastTurn
  }
}

/** Calls back once an answer has gone out, or nobody waits for it any more. */
function whenOver(response: ServerResponse, over: () => void): void {
  if (response.destroyed) return over()
  response.once('finish', over)
  response.once('close', over)
}

declare module 'fastify' {
  interface FastifyInstance {
    readonly capacity: Capacity
  }
}
