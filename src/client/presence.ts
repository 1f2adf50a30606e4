import { presenceErrors } from '../core/errors/presence.ts'
import { pathFault } from '../core/path.ts'
import type { Hello } from '../core/protocol/greeting.ts'
import {
  FRAME_RECEIVED_REQUEST,
  joinRequest,
  MAX_PRESENCE_CHARACTERS,
  stateRequest,
} from '../core/protocol/presence.ts'
import { Watch, type Watched } from '../core/watch.ts'
import { type Channel, type ChannelOpener, OPEN_CHANNEL } from './channel.ts'
import type { Client } from './client.ts'
import { blocksConnection, type ClientError, clientError, errorIn, errorsOf } from './error.ts'
import type { UserHandle } from './identity.ts'
import { notify, system } from './system.ts'

const presenceError = /* @__PURE__ */ errorsOf(presenceErrors)

/** A client, with or without typed paths. */
export type PresenceClient = Pick<Client, 'sync' | 'currentUser'>

/** Somebody else in a room. Each tab of a user is a member of its own. */
export interface RoomMember<T = unknown> {
  /** Stays the same across reconnects. */
  readonly id: string
  /** The user's id or the token's name, set by the node. Empty without a token. */
  readonly principal: string
  /** Whatever that member has set. Nothing checks it. */
  readonly data: T
}

/** A watch of the other members. `complete` is false if there may be more at other servers. */
export class Room<T = unknown> extends Watch<readonly RoomMember<T>[], ClientError> {
  readonly #membership: Membership<T>

  /** Applications call {@link presence} instead. */
  constructor(client: PresenceClient, path: string, data: T | null) {
    const membership = new Membership(client, path, data)
    super(membership, () => membership.end())
    this.#membership = membership
  }

  /** The other members; empty without a connection. */
  override get value(): readonly RoomMember<T>[] {
    return this.#membership.value
  }

  /** Why the others don't see this member, who still sees them. */
  get refused(): ClientError | undefined {
    return this.#membership.refused
  }

  /**
   * Replaces this member's data; null hides the member. Call it as often as you like: only the newest data is sent.
   * @throws SKERRY_CLIENT_OPTION_INVALID if the data can't be written as JSON
   */
  set(data: T | null): void {
    this.#membership.set(data)
  }
}

/**
 * Joins the room at a path: watches who else is there, and shows them `data` while the client is connected. Nothing is
 * stored. Seeing needs `read` on `PATH/*`, and being seen also `write` on `PATH/{sub}`. A change of user ends the room.
 * @param data up to 2,048 characters of JSON; default null, which only watches
 * @throws SKERRY_CLIENT_OPTION_INVALID, SKERRY_CLIENT_CLOSED
 * @example
 * const room = presence(client, 'trips/7/here', { typing: false })
 * room.subscribe((others) => console.log(others.map(({ principal }) => principal)))
 * room.set({ typing: true })
 */
export function presence<T = unknown>(
  client: PresenceClient,
  path: string,
  data: T | null = null,
): Room<T> {
  return new Room(client, path, data)
}

/** Keeps a client in a room across its connections, with one state in flight at a time. */
class Membership<T> implements Watched<ClientError> {
  value: readonly RoomMember<T>[] = []
  live = false
  complete = false
  ended = false
  failure: ClientError | undefined
  readonly #client: PresenceClient
  readonly #user: UserHandle
  readonly #channel: Channel
  readonly #path: string
  readonly #secret: string
  readonly #members = new Map<string, RoomMember<T>>()
  readonly #listeners = new Set<() => void>()
  readonly #resetListeners = new Set<() => void>()
  readonly #unsubscribe: () => void
  #hello: Hello | undefined
  #wanted = 'null'
  /** The last state that was sent on this connection. */
  #sent: string | undefined
  #isInFlight = false
  #tooLarge: ClientError | undefined
  #refusedByNode: ClientError | undefined

  constructor(client: PresenceClient, path: string, data: T | null) {
    const open = (client as ChannelOpener | undefined)?.[OPEN_CHANNEL]
    if (!open) throw clientError('CLIENT_OPTION_INVALID', 'client', 'use the result of connect()')
    const fault = typeof path === 'string' ? pathFault(path) : 'it must be a string'
    if (fault) throw clientError('CLIENT_OPTION_INVALID', 'path', fault)
    this.#want(data)
    this.#client = client
    this.#user = client.currentUser()
    this.#path = path
    this.#secret = system.randomHex(32)
    this.#channel = open((fields) => this.#receive(fields))
    this.#unsubscribe = client.sync.subscribe(() => this.#followClient())
    this.#followClient()
  }

  get refused(): ClientError | undefined {
    return this.#tooLarge ?? this.#refusedByNode
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  onReset(listener: () => void): () => void {
    this.#resetListeners.add(listener)
    return () => this.#resetListeners.delete(listener)
  }

  set(data: T | null): void {
    const { refused } = this
    this.#want(data)
    this.#send()
    if (refused !== this.refused) notify(this.#listeners)
  }

  end(): void {
    if (this.ended) return
    this.ended = true
    this.#unsubscribe()
    this.#channel.close()
    this.#clear()
  }

  #want(data: T | null): void {
    let json: string
    try {
      json = JSON.stringify(data) ?? 'null'
    } catch (error) {
      throw clientError('CLIENT_OPTION_INVALID', 'data', String(error))
    }
    // A huge state would delay the app's data, or have the node close the socket.
    if (json.length <= MAX_PRESENCE_CHARACTERS) this.#tooLarge = undefined
    else this.#tooLarge ??= presenceError('PRESENCE_TOO_LARGE', MAX_PRESENCE_CHARACTERS)
    this.#wanted = this.#tooLarge ? 'null' : json
  }

  #followClient(): void {
    if (this.ended) return
    if (this.#user.state === 'closed') return this.end()
    if (this.#user.state === 'ended') {
      notify(this.#resetListeners)
      this.end()
      return this.#fail(clientError('USER_CHANGED'))
    }
    const hello = this.#channel.hello()
    if (hello !== this.#hello) {
      this.#hello = hello
      this.#clear()
    }
    const { lastError } = this.#client.sync.state
    if (!hello && blocksConnection(lastError)) this.#fail(lastError)
    else this.#send()
  }

  #send(): void {
    if (!this.#hello || this.#hello !== this.#channel.hello()) return
    if (this.ended || this.#user.state !== 'current') return
    if (this.#isInFlight || this.#sent === this.#wanted) return
    const request =
      this.#sent === undefined
        ? joinRequest(this.#path, this.#secret, this.#wanted)
        : stateRequest(this.#wanted)
    this.#sent = this.#wanted
    this.#isInFlight = true
    this.#channel.send(request)
  }

  #receive(fields: ReadonlyMap<string, string>): void {
    if (fields.has('error')) return this.#fail(errorIn(fields.get('error')!))
    if (fields.has('ended')) this.#clear()
    else if (fields.has('members')) this.#applyFrame(fields)
    this.#send()
  }

  #applyFrame(fields: ReadonlyMap<string, string>): void {
    this.#channel.send(FRAME_RECEIVED_REQUEST)
    const { value, refused } = this
    const changes = JSON.parse(fields.get('members')!) as RoomMember<T>[]
    const isSnapshot = fields.has('snapshot')
    if (isSnapshot) {
      this.#members.clear()
      this.live = true
      this.complete = fields.get('complete') === 'true'
    }
    for (const member of changes) {
      if (member.data === undefined) this.#members.delete(member.id)
      else this.#members.set(member.id, member)
    }
    if (isSnapshot || changes.length > 0) this.value = [...this.#members.values()]
    const answer = fields.get('refused')
    if (answer !== undefined) {
      const refusal = answer === 'null' ? undefined : errorIn(answer)
      if (refusal?.code !== this.#refusedByNode?.code) this.#refusedByNode = refusal
      this.#isInFlight = false
    }
    if (value !== this.value || refused !== this.refused) notify(this.#listeners)
  }

  /** Forgets all that belongs to one connection. */
  #clear(): void {
    this.#members.clear()
    if (this.value.length > 0) this.value = []
    this.live = this.complete = this.#isInFlight = false
    this.failure = this.#refusedByNode = this.#sent = undefined
    notify(this.#listeners)
  }

  #fail(failure: ClientError): void {
    if (failure.message === this.failure?.message) return
    this.failure = failure
    notify(this.#listeners)
  }
}
