import type { Packable } from '../../core/codec.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { matches, sharedKeys } from '../../core/path.ts'
import type { Link } from '../../sync/link/link.ts'
import { FOLLOWS } from '../../sync/protocol/messages.ts'
import type { Sharing } from '../../sync/protocol/sharing.ts'
import type { Attachments } from './attachments.ts'
import { isReferred } from './collection.ts'
import type { Bearer, FileContext } from './context.ts'
import { Courier } from './courier.ts'
import type { Fact } from './ledger.ts'
import { type Answer, answerMessage, readBody, type Request } from './messages.ts'
import type { Uploads } from './uploads.ts'

/** The most files for which one peer may wait. */
const MAX_AWAITED = 10_000

export interface ExchangeContext extends FileContext {
  readonly attachments: Attachments
  readonly uploads: Uploads
  /** Looks for a wanted file at the peers that are not asked by default. */
  readonly search: (path: string, file: string) => void
}

/**
 * Transfers files over one link. A peer may fetch the files of shared paths that it may read, in either direction of
 * replication. It may send the files of entries that it sends, and files that it was asked for.
 */
export class Exchange {
  readonly courier: Courier
  /** The bytes so far of the files that the peer is sending, by `HASH PATH`. */
  readonly arriving = new Map<string, number>()
  readonly #context: ExchangeContext
  readonly #link: Link
  readonly #sharing: Sharing
  readonly #bearer: Bearer
  /** The files that the peer wants and this node lacks, by `HASH PATH`. */
  readonly #awaited = new Map<string, Fact>()
  /** The leader's epoch and shared patterns, until all files were offered under them. */
  #unoffered: string | undefined
  #isAnswering = false
  /** True until it is known which files a new or restored leader lacks. */
  isOffering = false

  constructor(context: ExchangeContext, link: Link, isLeader: boolean) {
    const { sharing, peer } = link.session!
    this.#context = context
    this.#link = link
    this.#sharing = sharing
    this.courier = new Courier(context, link, isLeader)
    // A peer chooses its id itself, so its uploads count only under the same permissions.
    const standing = context.env.hash(JSON.stringify([peer.epoch, sharing.sent, sharing.taken]))
    const reads = link.restricted ? sharing.sent : sharing.keys
    this.#bearer = { owner: `peer ${peer.nodeId} ${standing}`, reads, isLeader }
    for (const fact of context.ledger.open.values()) this.follow(fact)
    if (isLeader) this.#unoffered = standing
    this.#offerAll()
  }

  #offerAll(): void {
    const { attachments, ledger, changed, failed } = this.#context
    if (this.#unoffered === undefined || !ledger.isUsed) return
    this.isOffering = true
    attachments.oweAll(this.#link.peer!.nodeId, this.#unoffered).then(() => {
      this.isOffering = false
      changed()
    }, failed)
    this.#unoffered = undefined
  }

  /** Queues the transfers that a saved file record requires on this link. */
  follow(fact: Fact): void {
    const { kind, file, path = '' } = fact
    this.#offerAll()
    if (kind === 'owed' && this.#bearer.isLeader && this.#sharing.sends(path))
      this.courier.add(fact, 'owed')
    if (kind === 'claim' && fact.isPassedOn && this.isEqual && this.#sharing.sends(path))
      this.courier.add(fact, 'owed')
    if (kind === 'wanted' && this.#mayHave(fact))
      this.courier.add(fact, fact.isAhead ? 'ahead' : 'asked')
    if (kind !== 'attachment') return
    this.courier.arrived(path, file)
    this.arriving.delete(`${file} ${path}`)
    if (this.#awaited.delete(`${file} ${path}`))
      this.courier.add({ kind: 'owed', file, path }, 'asked')
  }

  /** Requests a wanted file from a peer that is not asked by default. Resolves to true if the peer sends it. */
  async inquire(fact: Fact): Promise<boolean> {
    return this.#shares(fact.path!) && !this.#mayHave(fact) && this.courier.inquire(fact)
  }

  /** Lists the wanted files that the peer is sending, or has not denied having. */
  get pending(): string[] {
    const arriving = [...this.arriving.keys()].filter((key) => {
      const at = key.indexOf(' ')
      return this.courier.expects(key.slice(at + 1), key.slice(0, at))
    })
    return [...this.courier.pending, ...arriving.map((key) => key.slice(0, key.indexOf(' ')))]
  }

  /** Sends the awaited files that other servers of the store have received. */
  async refresh(): Promise<void> {
    for (const fact of this.#awaited.values()) await this.#sendIfHere(fact)
  }

  /** Handles a message without waiting for the disk, which would also delay the link's entries. */
  receive(body: Packable): void {
    const message = readBody(body)
    if (!('does' in message)) return this.courier.answer(message)
    if (this.#isAnswering) throw skerryError('LINK_PROTOCOL', 'it does not wait')
    this.#isAnswering = true
    this.#answer(message)
      .catch((error: unknown): Answer => {
        this.#context.failed(error)
        return {
          received: 0,
          complete: false,
          refusal: error instanceof SkerryError ? error.code : 'SKERRY_FILE_FAILED',
        }
      })
      .then((answer) => {
        this.#isAnswering = false
        this.#link.wire.send(answerMessage(answer))
      })
      .catch(this.#link.close)
  }

  async #answer(request: Request): Promise<Answer> {
    const { does, path, file } = request
    const { attachments, uploads, ledger, env } = this.#context
    const { nodeId } = this.#link.peer!
    if (does === 'want' || does === 'inquire') {
      // Look for the claim first, since the arrival of the file removes it.
      const isClaimed = (await ledger.list('claim', file)).some((claim) => claim.path === path)
      const complete = await this.#wanted(request)
      return { received: 0, complete, ...(isClaimed && !complete && { isClaimed }) }
    }
    if (!this.#takes(path) && !(does === 'piece' && this.courier.expects(path, file)))
      throw skerryError('FORBIDDEN', nodeId, 'write', path)
    if (does === 'claim') {
      // The claim is that of one of the peer's users, who has no part in the peer's uploads.
      const reads = sharedKeys(request.reads, this.#bearer.reads)
      await attachments.claim(
        { owner: `reader ${env.hash(JSON.stringify([this.#bearer.owner, reads]))}`, reads },
        path,
        file,
        this.isEqual ? nodeId : undefined,
      )
      return { received: 0, complete: true }
    }
    if (does !== 'piece') throw skerryError('LINK_PROTOCOL', 'its request for a file is unknown')
    const progress = await uploads.take(this.#bearer, [path], request)
    if (ledger.open.has(ledger.nameOf({ kind: 'wanted', file, path })))
      this.arriving.set(`${file} ${path}`, progress.received)
    return progress
  }

  async #wanted({ does, path, file }: Request): Promise<boolean> {
    const { attachments, store, search } = this.#context
    if (!this.#shares(path) || !this.#link.mayRead(path))
      throw skerryError('FORBIDDEN', this.#link.peer!.nodeId, 'read', path)
    const fact: Fact = { kind: 'attachment', file, path }
    this.#awaited.set(`${file} ${path}`, fact)
    if (await this.#sendIfHere(fact)) return true
    if (does === 'inquire' || this.#awaited.size > MAX_AWAITED) {
      this.#awaited.delete(`${file} ${path}`)
      if (does === 'inquire') return false
      throw skerryError('FILE_NOT_HERE', path)
    }
    if (!(await isReferred(store, path, file))) return false
    await attachments.want([[path, file]], false)
    search(path, file)
    return false
  }

  async #sendIfHere(fact: Fact): Promise<boolean> {
    const isHere = (await this.#context.attachments.sizeAt(fact.path!, fact.file)) !== undefined
    if (isHere) this.follow(fact)
    return isHere
  }

  /** True if the peer is asked by default. Followers send files unasked, and thousands may use metered connections. */
  #mayHave({ path, from }: Fact): boolean {
    return this.#shares(path!) && (from === this.#link.peer!.nodeId || !this.#isFollower)
  }

  get #isFollower(): boolean {
    return this.#link.peer!.features.includes(FOLLOWS)
  }

  /** True if neither node is the leader of the other. */
  get isEqual(): boolean {
    return !this.#bearer.isLeader && !this.#isFollower
  }

  #shares(path: string): boolean {
    return this.#sharing.keys.some((key) => matches(key, path))
  }

  #takes(path: string): boolean {
    return this.#sharing.taken.some((key) => matches(key, path))
  }
}
