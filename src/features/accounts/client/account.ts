import type { Client } from '../../../client/client.ts'
import { type ClientError, clientError } from '../../../client/error.ts'
import type { SyncState } from '../../../client/status.ts'
import { notify, system } from '../../../client/system.ts'
import { serial } from '../../../core/serial.ts'

/** The longest time that a sign-out waits for the node, before it asks the user. */
const CONFIRM_MS = 5000
const REQUEST_MS = 15_000
const RETRY_MS = 10_000

export interface AccountUser {
  readonly id: string
  readonly name: string
  readonly email: string
  /** True for a guest of the plugin `anonymous`, who has no way to sign in again. */
  readonly isGuest: boolean
}

/**
 * - `loading`: this device has not been used before, and the node has yet to answer
 * - `signed-out`: show the sign-in
 * - `signed-in`: show the app; this lasts while the device is offline
 * - `expired`: the session has ended, so ask for a sign-in. The data stays on the device for it. Only a guest keeps
 *   their `user` and `client`.
 *
 * There is a `user` exactly if there is a `client`, so a page may check either.
 */
export type AccountState<C = Client> =
  | {
      readonly status: 'loading' | 'signed-out'
      readonly user?: undefined
      readonly client?: undefined
    }
  | { readonly status: 'signed-in'; readonly user: AccountUser; readonly client: C }
  | ({
      readonly status: 'expired'
      /** The user whose session has ended. */
      readonly formerUser: AccountUser
    } & (
      | { readonly user: AccountUser; readonly client: C }
      | { readonly user?: undefined; readonly client?: undefined }
    ))

/**
 * - `guest`: the user can't sign in again, and so loses all their data
 * - `unsent`: the device has writes, files or entries that the node lacks
 * - `unconfirmed`: it may have some, since the node is out of reach or the session has ended
 */
export type SignOutRisk = 'guest' | 'unsent' | 'unconfirmed'

/** The part of Better Auth's client that is needed. Those for React, Vue and Svelte have it too. */
interface AuthClient {
  $fetch(path: string, options: object): Promise<unknown>
  readonly $store: { listen(signal: '$sessionSignal', listener: () => void): void }
}

interface TextStorage {
  getItem(key: string): string | null
  setItem(key: string, value: string): void
}

interface FollowOptions {
  /** Keeps the token and the user through a reload. Default `localStorage`. */
  readonly storage?: TextStorage
  /** The key in that storage. Default `skerry-account`. */
  readonly key?: string
}

type UserClient = Pick<Client, 'sync' | 'erase' | 'close' | 'refreshUser'>

interface Session {
  readonly session: string
  readonly token: string
  readonly user: AccountUser
}

interface SignedIn extends Session {
  /** The user's first session since a sign-out. A frozen tab tells by it that its client was erased meanwhile. */
  readonly firstSession: string
  /** Set once the node has refused the session, so that an offline start shows nothing either. */
  readonly isExpired?: boolean
}

/** A sign-out leaves the id of its session, so that a cookie which outlives it signs nobody in. */
type Saved = SignedIn | { readonly session: string; readonly user?: undefined }

interface Opened<C> {
  readonly client: C
  readonly unsubscribe: () => void
  saved: SignedIn
}

/**
 * Follows the user of a node with `addAccounts`: makes a client for each, and erases their data from this device when
 * they sign out or their account is deleted.
 * @param auth Better Auth's client, with the `basePath` `/_skerry/auth`
 * @param connect makes the client of a user
 * @throws SKERRY_CLIENT_OPTION_INVALID without `localStorage` or the option `storage`
 * @example
 * const account = followAccount(auth, (token) => connect('/', { offline: 'trips', token }))
 * account.subscribe(({ status, user, client }) => render(status, user, client))
 */
export function followAccount<C extends UserClient>(
  auth: AuthClient,
  connect: (token: () => string) => C,
  options: FollowOptions = {},
): Account<C> {
  return new Account(auth, connect, options)
}

/** The signed-in user of a device. Create it with {@link followAccount}. */
export class Account<C extends UserClient = Client> {
  readonly #auth: AuthClient
  readonly #connect: (token: () => string) => C
  readonly #storage: TextStorage
  readonly #key: string
  readonly #listeners = new Set<(state: AccountState<C>) => void>()
  /** A client must have let go of the device's storage before the next one opens it. */
  readonly #inOrder = serial()
  #state: AccountState<C> = { status: 'loading' }
  #opened: Opened<C> | undefined
  /** Numbers the requests for the token, so that a slow answer does not replace a later one. */
  #refreshes = 0
  #answered = 0
  #cancelRetry: (() => void) | undefined
  #erasePauseMs = 0
  #isClosed = false
  readonly #onStorage = () => void this.#inOrder(() => this.#follow())
  readonly #onSignal = () => void this.refresh()

  constructor(auth: AuthClient, connect: (token: () => string) => C, options: FollowOptions) {
    const storage =
      options.storage ?? (system.globals as { localStorage?: TextStorage }).localStorage
    if (!storage?.getItem)
      throw clientError(
        'CLIENT_OPTION_INVALID',
        'storage',
        'pass one, since there is no localStorage',
      )
    this.#auth = auth
    this.#connect = connect
    this.#storage = storage
    this.#key = options.key ?? 'skerry-account'
    if (this.#read()) this.#show()
    system.globals.addEventListener?.('storage', this.#onStorage)
    system.globals.addEventListener?.('online', this.#onSignal)
    // Calls back at once, and after each call that changes the session.
    auth.$store.listen('$sessionSignal', this.#onSignal)
  }

  /** Keeps Vue from wrapping this object in a Proxy, through which private members can't be read. */
  get [Symbol.toStringTag](): string {
    return 'Account'
  }

  /** The same object until the status, the user or the client changes. */
  get state(): AccountState<C> {
    return this.#state
  }

  /** Calls back after each change. Returns a function that unsubscribes. */
  readonly subscribe = (listener: (state: AccountState<C>) => void): (() => void) => {
    const own = (state: AccountState<C>): void => listener(state)
    this.#listeners.add(own)
    return () => void this.#listeners.delete(own)
  }

  /** Asks the node who is signed in. That happens by itself, but a program can await it after a sign-in. */
  async refresh(): Promise<void> {
    if (this.#isClosed) return
    const [before, number] = [this.#read(), ++this.#refreshes]
    let answer = await this.#call<Session>('/skerry-token')
    if (typeof answer === 'object' && before?.session === answer.session && !before.user) {
      const ended = await this.#call('/skerry-sign-out', { session: before.session })
      answer = ended === 'unreached' ? ended : 'refused'
    }
    // The client would hear of a deletion only when it reconnects, and the user may have closed the page by then.
    const isDeleted = answer === 'refused' && before?.user && (await this.#isDeleted(before))
    await this.#inOrder(async () => {
      if (this.#isClosed || number < this.#answered) return
      this.#answered = number
      const now = this.#read()
      // A sign-in or sign-out meanwhile, perhaps in another tab, is newer than this answer.
      const isOutdated = now?.session !== before?.session || now?.user?.id !== before?.user?.id
      this.#cancelRetry?.()
      if (isOutdated) this.#onSignal()
      else if (answer === 'unreached') this.#cancelRetry = system.after(RETRY_MS, this.#onSignal)
      else if (isDeleted && this.#opened?.saved.session === before.session && !this.#erasePauseMs)
        this.#eraseDeleted(this.#opened)
      else if (answer === 'refused') {
        if (now?.user && !now.isExpired) this.#save({ ...now, isExpired: true })
      } else {
        const firstSession =
          now?.user && now.user.id === answer.user.id ? now.firstSession : answer.session
        this.#save({ ...answer, firstSession })
      }
      await this.#follow()
    })
  }

  /**
   * Erases the user's data from this device, and ends their session; while offline, as soon as the node answers.
   * @param confirm asks the user, unless the node is known to have all their data and they can sign in again.
   * Return true to erase anyway.
   * @returns false if the user stays signed in
   * @throws the errors of `client.erase`; the user then stays signed in
   * @example await account.signOut(() => confirm('Changes that exist only on this device will be lost. Sign out?'))
   */
  async signOut(confirm: (risk: SignOutRisk) => boolean | Promise<boolean>): Promise<boolean> {
    if (typeof confirm !== 'function')
      throw clientError(
        'CLIENT_OPTION_INVALID',
        'confirm',
        'signOut needs a function that asks the user',
      )
    if (this.#state.status === 'loading') await this.refresh()
    const opened = this.#opened
    if (opened) {
      const risk = await this.#findRisk(opened)
      const isStillHere = await this.#inOrder(async () => this.#findSuccessor(opened) !== undefined)
      if (risk && isStillHere && !(await confirm(risk))) return false
      await this.#leave(opened, (client) => client.erase({ unsent: Boolean(risk) }))
    }
    await within(CONFIRM_MS, this.refresh())
    return this.#opened === undefined
  }

  /** Stops following, and closes the client. The user stays signed in. */
  close(): Promise<void> {
    this.#isClosed = true
    this.#cancelRetry?.()
    system.globals.removeEventListener?.('storage', this.#onStorage)
    system.globals.removeEventListener?.('online', this.#onSignal)
    return this.#inOrder(() => this.#closeClient())
  }

  async #findRisk(opened: Opened<C>): Promise<SignOutRisk | undefined> {
    if (opened.saved.user.isGuest) return 'guest'
    const isConfirmed = await within(CONFIRM_MS, this.#isConfirmed(opened))
    if (hasUnsent(opened.client.sync.state)) return 'unsent'
    return isConfirmed ? undefined : 'unconfirmed'
  }

  /** Resolves to true once the node has accepted the session, and the device has compared its entries. */
  async #isConfirmed({ client, saved }: Opened<C>): Promise<boolean> {
    // A socket can look open although its node was replaced.
    const answer = await this.#call<Session>('/skerry-token')
    if (typeof answer !== 'object' || answer.session !== saved.session) return false
    return client.sync.caughtUp().then(
      () => true,
      () => false,
    )
  }

  async #isDeleted({ token }: Session): Promise<boolean> {
    const answer = await this.#call<{ isDeleted: boolean }>('/skerry-is-deleted', { token })
    return typeof answer === 'object' && answer.isDeleted === true
  }

  /** Returns the open client of the same sign-in, which is another once the session has expired. */
  #findSuccessor({ saved }: Opened<C>): Opened<C> | undefined {
    return this.#opened?.saved.firstSession === saved.firstSession ? this.#opened : undefined
  }

  #leave(leaving: Opened<C>, erase?: (client: C) => Promise<void>): Promise<void> {
    return this.#inOrder(async () => {
      const opened = this.#findSuccessor(leaving)
      if (!opened) return
      try {
        await erase?.(opened.client)
        const { session } = opened.saved
        if (this.#read()?.session === session) this.#save({ session })
      } finally {
        // A failed erase may have closed the client too.
        await this.#closeClient()
        this.#show()
      }
    })
  }

  /** After a failure, the next client hears of the deletion too, and tries again after a pause. */
  #eraseDeleted(opened: Opened<C>): void {
    const failed = (error: unknown): void => {
      this.#erasePauseMs = RETRY_MS
      system.globals.console?.warn(`Skerry has yet to erase a deleted account: ${String(error)}`)
    }
    const erase = (client: C) => client.erase({ unsent: true })
    system.after(this.#erasePauseMs, () => void this.#leave(opened, erase).catch(failed))
  }

  /** Brings the client into line with the storage. */
  async #follow(): Promise<void> {
    const [opened, saved] = [this.#opened, this.#read()]
    const isSameUser = opened && saved?.user && opened.saved.firstSession === saved.firstSession
    // The app's watches and writes must end with the session. The next client is hidden, and serves only to erase.
    if (isSameUser && (isHidden(opened.saved) || !isHidden(saved))) {
      const isNewToken = saved.token !== opened.saved.token
      opened.saved = saved
      // That fails only if the client closes first.
      if (isNewToken) opened.client.refreshUser().catch(() => undefined)
    } else await this.#closeClient()
    this.#show()
  }

  #show(): void {
    if (this.#isClosed) return
    const [before, saved] = [this.#state, this.#read()]
    if (saved?.user) this.#opened ??= this.#open(saved)
    const opened = this.#opened
    const state: AccountState<C> = opened ? describe(opened) : { status: 'signed-out' }
    const textOf = (one: AccountState<C>) => JSON.stringify({ ...one, client: undefined })
    if (state.client === before.client && textOf(state) === textOf(before)) return
    notify(this.#listeners, (this.#state = state))
  }

  #open(saved: SignedIn): Opened<C> {
    // The token is never another user's, whatever other tabs have saved.
    const own = { saved }
    const client = this.#connect(() => own.saved.token)
    let seen: ClientError | undefined
    const unsubscribe = client.sync.subscribe(({ lastError }) => {
      if (lastError === seen) return
      seen = lastError
      if (seen?.refusal.reason === 'account-deleted') this.#eraseDeleted(opened)
      else if (seen?.code === 'SKERRY_CLIENT_ERASED') void this.#leave(opened).then(this.#onSignal)
      else if (seen?.status === 401) this.#onSignal()
    })
    const opened: Opened<C> = Object.assign(own, { client, unsubscribe })
    return opened
  }

  async #closeClient(): Promise<void> {
    const opened = this.#opened
    this.#opened = undefined
    opened?.unsubscribe()
    await opened?.client.close()
  }

  async #call<Answer extends object>(
    path: string,
    body?: object,
  ): Promise<Answer | 'refused' | 'unreached'> {
    const options = { method: body ? 'POST' : 'GET', body, throw: false, timeout: REQUEST_MS }
    const answer = await this.#auth.$fetch(path, options).catch(() => ({}))
    const { data, error } = answer as { data?: Answer; error?: { status: number } }
    if (data && typeof data === 'object' && (body || 'token' in data)) return data
    if (error?.status === 401) return 'refused'
    if (data || error?.status === 404)
      system.globals.console?.warn(
        "Skerry's accounts did not answer; does the basePath end in /_skerry/auth?",
      )
    return 'unreached'
  }

  #read(): Saved | null {
    const saved = JSON.parse(this.#storage.getItem(this.#key) ?? 'null') as Saved | null
    if (!saved?.user) return saved
    // Release 0.8.0 has saved no such field. Better Auth gives guests an address in this reserved domain.
    const isGuest = saved.user.isGuest ?? saved.user.email.endsWith('.invalid')
    return { ...saved, user: { ...saved.user, isGuest } }
  }

  #save(saved: Saved): void {
    this.#storage.setItem(this.#key, JSON.stringify(saved))
  }
}

/** A guest can't sign in again, so their client is their only way to the device's data. */
function isHidden({ isExpired, user }: SignedIn): boolean {
  return isExpired === true && !user.isGuest
}

function describe<C>({ saved, client }: Opened<C>): AccountState<C> {
  const { user } = saved
  if (!saved.isExpired) return { status: 'signed-in', user, client }
  const expired = { status: 'expired', formerUser: user } as const
  return isHidden(saved) ? expired : { ...expired, user, client }
}

function hasUnsent({ pending, refused, files, setAside = 0 }: SyncState): boolean {
  return pending + refused.length + files.unsent + setAside > 0
}

/** Resolves to undefined if the work takes longer. */
function within<Result>(limitMs: number, work: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    void work.then(resolve, reject).finally(system.after(limitMs, () => resolve(undefined)))
  })
}
