import type { HttpRequest } from '../../client/platform.ts'
import { DeviceClock, STEP_CHECK_MS } from '../../core/clock-step.ts'
import type { Connection } from '../../core/commitment.ts'
import { entryJson, timestampOf } from '../../core/entry.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { FILES_ROUTE } from '../../core/file.ts'
import type { Question } from '../../core/hash-tree.ts'
import { DEFAULT_MAX_CLOCK_DRIFT_MS } from '../../core/hlc.ts'
import { splitFields } from '../../core/json.ts'
import { covers } from '../../core/path.ts'
import { CLOCK_NOTICE, greetingJson, type Hello } from '../../core/protocol/greeting.ts'
import { separated } from '../../core/protocol/joined.ts'
import { ENDED_ANSWER, errorAnswer, resultAnswer } from '../../core/protocol/requests.ts'
import { optionsIn } from '../../core/query/parse.ts'
import type { ConditionalPermission, DataVerb } from '../../core/query/permission.ts'
import { patternOf } from '../../core/query/target.ts'
import { invalidRange } from '../../core/query/words.ts'
import type { Subscription } from '../../state/live/subscription.ts'
import type { Kept } from '../../state/state.ts'
import {
  type ClientWrite,
  deliverAllowed,
  type DeliveryItem,
  type DeliveryResult,
  readDelivery,
  resultsJson,
} from '../../state/writes/client-write.ts'
import type { Node } from '../node.ts'
import type { World } from '../world.ts'
import { type HttpAnswer, ShopFiles } from './shop-files.ts'
import { readableBy, SUPERVISOR, tokenOf, userOf } from './users.ts'

/** A glob on which users have only row-level permissions. The node's own code enforces those. */
interface Conditional {
  readonly glob: string
  rightsOf(user: string, verb: DataVerb): ConditionalPermission[]
}

/** One socket's part in a recovery from devices. That is code of the server, which only a test may import. */
export interface SocketRecovery {
  readonly greeting: Partial<Hello>
  /** Serves a request that concerns the device itself. Returns undefined for any other. */
  serve(text: string): Promise<string> | undefined
  deliver(items: DeliveryItem[], run: () => Promise<DeliveryResult[]>): Promise<DeliveryResult[]>
  sendPosition(): void
  close(): void
}

export type ShopNode = Pick<Node, 'name' | 'serving' | 'store' | 'state'>

/**
 * A shop's node as its tills see it. Data and subscriptions are real; the socket API, permissions and files are models.
 */
export class Shop<N extends ShopNode = Node> {
  readonly node: N
  readonly files = new ShopFiles()
  readonly sessions = new Set<ShopSession>()
  /** A path prefix to which no till may write. Simulates misconfigured permissions. */
  forbidden: string | undefined
  /** Called with each write that a user sends, before the node decides on it. */
  onDelivery: (user: string, path: string, data: string, write: ClientWrite) => void = () =>
    undefined
  /** See {@link Hello.deliveryBytes}. */
  deliveryBytes: number | undefined
  /** The most writes that one delivery has had. */
  largestDelivery = 0
  /** Called with each message to a user. */
  onSent: (user: string, text: string) => void = () => undefined
  readonly conditional: Conditional | undefined

  constructor(node: N, conditional?: Conditional) {
    this.node = node
    this.conditional = conditional
  }

  conditionsOf(user: string, verb: DataVerb, pattern: string): ConditionalPermission[] {
    const { conditional } = this
    return conditional && covers(conditional.glob, pattern) ? conditional.rightsOf(user, verb) : []
  }

  readableBy(user: string): string[] {
    return readableBy(user)
  }

  mayWrite(user: string, path: string): boolean {
    if (path.startsWith('prices/')) return user === SUPERVISOR
    return !this.forbidden || !path.startsWith(this.forbidden)
  }

  /** The connection of a new socket. Without one, its writes share the queue of the node's process. */
  connectionOf(_user: string): Connection | undefined {
    return undefined
  }

  /** The recovery of a new socket. Without one, the node tells its devices no position. */
  openRecovery(_user: string, _peer: Peer): SocketRecovery | undefined {
    return undefined
  }

  /** Accepts a socket, unless its token is unknown. */
  accept(token: string | undefined, { send, end }: Peer, world: World) {
    const user = userOf(token)
    if (user === undefined) return undefined
    const observed = (text: string): void => {
      this.onSent(user, text)
      send(text)
    }
    return new ShopSession(this, user, { send: observed, end }, world)
  }

  async respond(url: URL, request: HttpRequest): Promise<HttpAnswer> {
    if (url.pathname.startsWith(FILES_ROUTE)) return this.files.respond(url, request)
    // This is how a node answers a client that asks why its socket failed.
    if (url.pathname !== '/_skerry/sign-in') return { status: 400, body: '{}' }
    const { name } = JSON.parse(request.body as string) as { name: string }
    return { status: 200, body: JSON.stringify({ token: tokenOf(name) }) }
  }

  crash(this: Shop): void {
    this.node.crash(false)
    for (const session of this.sessions) session.close()
  }
}

export interface Peer {
  readonly send: (text: string) => void
  readonly end: () => void
}

/** The node's end of one socket. */
export class ShopSession {
  readonly #shop: Shop<ShopNode>
  readonly #isOver: () => boolean
  readonly #clock: DeviceClock
  readonly #user: string
  readonly #peer: Peer
  readonly #connection: Connection | undefined
  readonly #recovery: SocketRecovery | undefined
  readonly #subscriptions = new Map<number, Subscription>()

  constructor(shop: Shop<ShopNode>, user: string, peer: Peer, world: World) {
    this.#shop = shop
    this.#user = user
    this.#recovery = shop.openRecovery(user, peer)
    const send = (text: string): void => {
      this.#recovery?.sendPosition()
      peer.send(text)
    }
    this.#peer = { ...peer, send }
    this.#connection = shop.connectionOf(user)
    shop.sessions.add(this)
    const { store } = shop.node
    const env = { monotonicMs: () => world.nowMs }
    this.#clock = new DeviceClock(store, env, () => peer.send(`0\n${CLOCK_NOTICE}`))
    this.#isOver = () => !shop.node.serving || shop.node.store !== store
    const check = (): void => {
      if (this.#isOver()) this.close()
      if (!shop.sessions.has(this)) return
      this.#clock.check()
      world.at(STEP_CHECK_MS, '', check)
    }
    check()
    const conditional = shop.conditional && [shop.conditional.glob]
    const read = shop.readableBy(user).concat(conditional ?? [])
    const hello = {
      node: store.nodeId,
      epoch: store.epoch,
      maxClockDriftMs: DEFAULT_MAX_CLOCK_DRIFT_MS,
      principal: user,
      rights: { read, write: ['**'], delete: ['**'], monitor: [], admin: [] },
      conditional,
      deliveryBytes: shop.deliveryBytes,
      ...this.#recovery?.greeting,
    }
    peer.send(`0\n${greetingJson(hello, store.time())}`)
  }

  receive(text: string): void {
    if (this.#isOver()) this.close()
    for (const request of separated(text))
      if (this.#shop.sessions.has(this)) void this.#answer(request)
  }

  close(): void {
    if (!this.#shop.sessions.delete(this)) return
    for (const subscription of this.#subscriptions.values()) subscription.close()
    this.#recovery?.close()
    this.#peer.end()
  }

  async #answer(text: string): Promise<void> {
    const request = JSON.parse(text) as Request
    const { id } = request
    if (request.op === 'unwatch') return this.#subscriptions.get(id)?.close()
    try {
      const run = () => this.#perform(request, text)
      const result = await (request.op === 'deliver' ? this.#clock.deliver(run) : run())
      if (result !== undefined) this.#peer.send(`${id}\n${resultAnswer(result)}`)
    } catch (error) {
      if (!(error instanceof SkerryError)) throw error
      const { code, status, message } = error
      this.#peer.send(`${id}\n${errorAnswer({ code, status, message })}`)
    }
  }

  async #perform(request: Request, text: string): Promise<string> {
    const served = this.#recovery?.serve(text)
    if (served) return served
    const { op, path: target = '', data } = request
    const path = patternOf(target)
    const { store } = this.#shop.node
    const state = this.#shop.node.state!
    if (op === 'ping' && path === 'time') this.#clock.measured()
    if (op === 'ping') return path === 'time' ? `${store.time()}` : 'null'
    if (op === 'deliver') return this.#deliver(request, splitFields(text).get('data')!)
    const permissions = this.#shop.conditionsOf(this.#user, 'read', path)
    const anyOf = permissions.length > 0 ? permissions.map(({ scope }) => scope) : undefined
    const range = { where: optionsIn(target, invalidRange)?.where, anyOf }
    if (!anyOf && !this.#shop.readableBy(this.#user).some((glob) => covers(glob, path)))
      throw skerryError('FORBIDDEN', this.#user, 'read', path)
    if (op === 'list') {
      const entries = `[${(await state.list(path, range)).map(entryJson).join()}]`
      return target === path ? entries : `{"source":"scan","entries":${entries}}`
    }
    if (op === 'compare') return JSON.stringify((await state.compare(path, data!, range)) ?? null)
    if (op !== 'get') return this.#subscribe(request, path, range)
    if (anyOf) {
      const entry = await state.read(path, anyOf)
      return entry ? entryJson(entry) : 'null'
    }
    const newest = await store.newest(path)
    if (newest?.data) return entryJson(newest)
    return `{"deleted":${newest ? timestampOf(newest) : 0},"purged":0}`
  }

  #subscribe({ id, op, version }: Request, path: string, range: Kept): string {
    const state = this.#shop.node.state!
    const subscriber = {
      bufferedBytes: 0,
      frame: ({ text }: { text: string }) => this.#peer.send(`${id}\n${text}`),
      ended: () => this.#peer.send(`${id}\n${ENDED_ANSWER}`),
    }
    this.#subscriptions.get(id)?.close()
    this.#subscriptions.set(
      id,
      op === 'keep'
        ? state.keep(path, subscriber, range)
        : state.watch(path, subscriber, version, range),
    )
    return 'null'
  }

  async #deliver({ client }: Request, json: string): Promise<string> {
    const [shop, name] = [this.#shop, this.#user]
    const conditions = (verb: DataVerb, path: string) => shop.conditionsOf(name, verb, path)
    const may = (verb: DataVerb, path: string) =>
      conditions(verb, path).length === 0 &&
      (verb === 'read'
        ? shop.readableBy(name).some((glob) => covers(glob, path))
        : shop.mayWrite(name, path))
    const by = { name, authenticated: true, may, conditions }
    const items = readDelivery(json, by)
    shop.largestDelivery = Math.max(shop.largestDelivery, items.flat().length)
    for (const write of items.flat()) shop.onDelivery(name, write.path, write.data, write)
    const refusals = items.map((item) =>
      [item].flat().every(({ path }) => shop.mayWrite(name, path))
        ? undefined
        : skerryError('FORBIDDEN', name, 'write', 'that path'),
    )
    const conflicts = new Map<ClientWrite, string>()
    const results = await deliverAllowed(items, refusals, (allowed) => {
      const run = () => shop.node.state!.deliver(client!, allowed, this.#connection, conflicts)
      return this.#recovery?.deliver(allowed, run) ?? run()
    })
    return resultsJson(results, items, conflicts)
  }
}

interface Request {
  readonly id: number
  readonly op: 'ping' | 'deliver' | 'get' | 'list' | 'compare' | 'watch' | 'keep' | 'unwatch'
  readonly path?: string
  readonly version?: string
  readonly client?: string
  readonly data?: Question[]
}
