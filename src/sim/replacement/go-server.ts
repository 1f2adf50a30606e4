import { matches } from '../../core/path.ts'
import {
  type HttpAnswer,
  type HttpRequest,
  ORIGINATOR_HEADER,
} from '../../features/pivot/protocol/http.ts'

/** An entry as a Go server stores it, with times in nanoseconds. */
interface GoEntry {
  created: bigint
  updated: bigint
  data: string
}

export interface GoServerOptions {
  readonly keys: readonly string[]
  /** The leader's `host:port`; absent if this server leads. */
  readonly leader?: string
  /** Returns the `host:port` of the followers that this leader notifies. */
  readonly nodes?: () => readonly string[]
}

/** An HTTP request without its timeout and size limit. */
export type PeerRequest = Omit<HttpRequest, 'timeoutMs' | 'maxBytes'>

/**
 * Models a server built on the Go replication library pivot, including its flaws. It compares one timestamp for each
 * collection, fetches the whole collection, and deletes local entries missing from it. It ignores failed pushes, pulls
 * before each read, and accepts any write whatever its timestamp. Subclasses supply a clock and a network.
 */
export abstract class GoServer {
  readonly entries = new Map<string, GoEntry>()
  /** The time of the last delete in each replicated collection. The next write to the collection clears it. */
  readonly deletes = new Map<string, bigint>()
  readonly #options: GoServerOptions
  #last = 0n
  /** The last queued exchange with the leader. Exchanges run one at a time. */
  #exchange: Promise<void> | undefined

  constructor(options: GoServerOptions) {
    this.#options = options
  }

  abstract get address(): string

  /** Wall time in nanoseconds. */
  protected abstract clock(): bigint

  /** Sends a request to a peer. Rejects if no response arrives. */
  protected abstract send(request: PeerRequest): Promise<HttpAnswer>

  async set(path: string, data: string): Promise<void> {
    const stored = this.entries.get(path)
    const now = this.now()
    const entry =
      stored === undefined
        ? { created: now, updated: 0n, data }
        : { created: stored.created, updated: now, data }
    this.entries.set(path, entry)
    this.deletes.delete(this.#baseOf(path))
    await this.#announce(path)
  }

  async delete(path: string): Promise<void> {
    const now = this.now()
    // A glob is passed on to the leader as it is.
    for (const held of [...this.entries.keys()]) if (matches(path, held)) this.entries.delete(held)
    this.deletes.set(this.#baseOf(path), now)
    await this.#announce(path, now)
  }

  data(path: string): string | undefined {
    return this.entries.get(path)?.data
  }

  async read(path: string): Promise<string | undefined> {
    await this.#beforeRead(this.#keyOf(path))
    return this.data(path)
  }

  /**
   * Fetches a replicated path or glob from the leader, if the leader reports a later change to it than this server has.
   */
  pull(key: string): Promise<void> {
    return this.#inTurn(async () => {
      const base = baseOf(key)
      const theirs = await this.#leaderActivity(base)
      if (theirs === undefined || theirs <= this.activity(base)) return
      await this.#fetch(key, theirs)
    })
  }

  /** Synchronises with the leader in both directions, as a Go server may do at startup. */
  synchronize(): Promise<void> {
    return this.#inTurn(async () => {
      for (const key of this.#options.keys) {
        const base = baseOf(key)
        const theirs = await this.#leaderActivity(base)
        if (theirs === undefined) continue
        const mine = this.activity(base)
        if (mine > theirs) await this.#sendAll(key, theirs)
        else if (mine < theirs) await this.#fetch(key, theirs)
      }
    })
  }

  activity(base: string): bigint {
    let last = this.deletes.get(base) ?? 0n
    for (const [path, { created, updated }] of this.entries) {
      if (this.#baseOf(path) !== base) continue
      for (const time of [created, updated]) if (time > last) last = time
    }
    return last
  }

  async #inTurn(exchange: () => Promise<void>): Promise<void> {
    const mine = this.#exchange?.then(exchange) ?? exchange()
    this.#exchange = mine
    await mine
    if (this.#exchange === mine) this.#exchange = undefined
  }

  async #beforeRead(key: string): Promise<void> {
    if (this.#options.leader !== undefined && this.#exchange === undefined) await this.pull(key)
  }

  async #fetch(key: string, lastEntry: bigint): Promise<void> {
    const listed = await this.#list(key)
    if (listed === undefined) {
      if (key.endsWith('/*')) return
      // A Go node treats any failure to fetch a single entry as a delete.
      this.entries.delete(key)
      this.deletes.delete(key)
      return
    }
    let news = false
    for (const path of [...this.entries.keys()]) {
      if (this.#keyOf(path) === key && !listed.has(path)) news = this.entries.delete(path)
    }
    for (const [path, entry] of listed) {
      const stored = this.entries.get(path)
      if (stored !== undefined && entry.updated <= stored.updated) continue
      this.entries.set(path, entry)
      news = true
    }
    if (news && key.endsWith('/*')) this.deletes.set(baseOf(key), lastEntry)
    else if (news) this.deletes.delete(key)
  }

  async #sendAll(key: string, theirActivity: bigint): Promise<void> {
    const listed = (await this.#list(key)) ?? new Map<string, GoEntry>()
    for (const [path, entry] of this.entries) {
      if (this.#keyOf(path) !== key) continue
      const theirs = listed.get(path)
      const isNews =
        theirs === undefined
          ? theirActivity === 0n || entry.created > theirActivity
          : entry.updated > theirs.updated
      if (isNews) await this.#post(path, entry)
    }
    for (const [path, { updated }] of listed) {
      if (!this.entries.has(path)) await this.#sendDelete(path, updated)
    }
  }

  async #announce(path: string, deleted?: bigint): Promise<void> {
    if (this.#options.leader === undefined) {
      await this.#trigger(this.#keyOf(path), undefined)
    } else if (deleted === undefined) {
      const entry = this.entries.get(path)!
      await this.#inTurn(() => this.#post(path, entry))
    } else {
      await this.#inTurn(() => this.#sendDelete(path, deleted))
    }
  }

  async #trigger(key: string, except: string | undefined): Promise<void> {
    const nodes = (this.#options.nodes?.() ?? []).filter((node) => node !== except)
    await Promise.allSettled(
      nodes.map((node) =>
        this.send({ method: 'GET', url: `http://${node}/_pivot/synchronize/pivot?key=${key}` }),
      ),
    )
  }

  async #post(path: string, entry: GoEntry): Promise<void> {
    await this.#call('POST', `/_pivot/pivot/${path}`, jsonOf(path, entry))
  }

  async #sendDelete(path: string, time: bigint): Promise<void> {
    await this.#call('DELETE', `/_pivot/pivot/${path}/${time}`)
  }

  async #leaderActivity(base: string): Promise<bigint | undefined> {
    const text = await this.#call('GET', `/_pivot/activity/${base}`)
    const [, digits] = /"lastEntry":(\d+)/.exec(text ?? '') ?? []
    return digits === undefined ? undefined : BigInt(digits)
  }

  async #list(key: string): Promise<Map<string, GoEntry> | undefined> {
    const text = await this.#call('GET', `/_pivot/pivot/${key}`)
    if (text === undefined) return undefined
    const entries = new Map<string, GoEntry>()
    for (const part of text.matchAll(ENTRY)) {
      const [, created = '', updated = '', index = '', data = ''] = part
      const path = key.endsWith('/*') ? `${baseOf(key)}/${index}` : key
      entries.set(path, { created: BigInt(created), updated: BigInt(updated), data })
    }
    return entries
  }

  /**
   * Sends a request to the leader, and returns the body of a 200 response. Returns undefined on any failure, which
   * pivot ignores too.
   */
  async #call(
    method: PeerRequest['method'],
    route: string,
    body?: string,
  ): Promise<string | undefined> {
    try {
      const headers = { [ORIGINATOR_HEADER]: this.address }
      const url = `http://${this.#options.leader}${route}`
      const answer = await this.send({ url, method, headers, ...(body !== undefined && { body }) })
      return answer.status === 200 ? answer.body : undefined
    } catch {
      return undefined
    }
  }

  async answer({ method, url, headers, body = '' }: PeerRequest): Promise<HttpAnswer> {
    const { pathname: path, searchParams } = new URL(url)
    const originator = headers?.[ORIGINATOR_HEADER] ?? ''
    if (path === '/') return OK
    if (path === '/_pivot/version') return { status: 200, body: '{"protocol":"2.0"}' }
    if (path === '/_pivot/synchronize/pivot') {
      if (this.#options.leader === undefined) return { status: 400, body: 'no syncers configured' }
      await this.pull(searchParams.get('key') ?? '')
      return OK
    }
    const activity = /^\/_pivot\/activity\/(.+)$/.exec(path)?.[1]
    if (activity !== undefined) {
      const key = this.#options.keys.find((one) => baseOf(one) === activity)
      if (key === undefined) return NO_ROUTE
      await this.#beforeRead(key)
      return { status: 200, body: `{"lastEntry":${this.activity(activity)}}` }
    }
    const target = /^\/_pivot\/pivot\/(.+)$/.exec(path)?.[1] ?? ''
    if (method === 'GET') {
      if (!this.#options.keys.includes(target)) return NO_ROUTE
      // A peer's read pulls first too, which deletes the entries that the leader lacks.
      await this.#beforeRead(target)
      return this.#get(target)
    }
    if (method === 'POST') return this.#take(target, body, originator)
    return this.#drop(target, originator)
  }

  #get(target: string): HttpAnswer {
    if (!target.endsWith('/*')) {
      const entry = this.entries.get(target)
      if (entry === undefined) return { status: 500, body: 'ooo: not found' }
      return { status: 200, body: jsonOf(target, entry) }
    }
    const listed = [...this.entries].filter(([path]) => this.#keyOf(path) === target)
    return {
      status: 200,
      body: `[${listed.map(([path, entry]) => jsonOf(path, entry)).join(',')}]`,
    }
  }

  async #take(path: string, body: string, originator: string) {
    // The Go routes accept only letters and digits in paths.
    if (!/^[a-zA-Z*\d/]+$/.test(path)) return NO_ROUTE
    const [, created = '', updated = '', , data = ''] = [...body.matchAll(ENTRY)][0] ?? []
    this.entries.set(path, { created: BigInt(created), updated: BigInt(updated), data })
    this.deletes.delete(this.#baseOf(path))
    void this.#trigger(this.#keyOf(path), originator)
    return OK
  }

  #drop(target: string, originator: string) {
    const slash = target.lastIndexOf('/')
    const path = target.slice(0, slash)
    if (!/^[a-zA-Z*\d/]+$/.test(path)) return NO_ROUTE
    this.deletes.set(this.#baseOf(path), BigInt(target.slice(slash + 1)))
    if (!this.entries.delete(path)) return { status: 500, body: '' }
    void this.#trigger(this.#keyOf(path), originator)
    return OK
  }

  #keyOf(path: string): string {
    const glob = `${path.slice(0, path.lastIndexOf('/'))}/*`
    return this.#options.keys.includes(path) ? path : glob
  }

  #baseOf(path: string): string {
    return baseOf(this.#keyOf(path))
  }

  protected now(): bigint {
    const time = this.clock()
    this.#last = time > this.#last ? time : this.#last + 1n
    return this.#last
  }
}

const OK = { status: 200, body: '' }
const NO_ROUTE = { status: 404, body: '404 page not found' }

/**
 * Matches an entry in a JSON response. A regular expression suffices, since the test data has no
 * nested objects.
 */
const ENTRY =
  /"created":(\d+),"updated":(\d+),"index":"([^"]*)",(?:"path":"[^"]*",)?"data":("[^"]*"|\{[^}]*\}|[^,{}]+)\}/g

function jsonOf(path: string, { created, updated, data }: GoEntry): string {
  const index = path.slice(path.lastIndexOf('/') + 1)
  return `{"created":${created},"updated":${updated},"index":"${index}","path":"${path}","data":${data}}`
}

function baseOf(key: string): string {
  return key.replace('/*', '')
}
