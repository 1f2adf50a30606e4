import { backoffSpanMs } from '../../core/backoff.ts'
import type { CancelTimer } from '../../core/env.ts'
import { SkerryError, skerryError } from '../../core/errors.ts'
import { Pace } from '../../core/file.ts'
import { sharedKeys } from '../../core/path.ts'
import type { Link } from '../../sync/link/link.ts'
import { sourcesOf } from './attachments.ts'
import { isReferred } from './collection.ts'
import type { FileContext } from './context.ts'
import type { Fact } from './ledger.ts'
import { confirmLoss } from './losses.ts'
import { type Answer, type Asked, requestMessage } from './messages.ts'

/** The pause before refused jobs are tried again. It doubles each time. */
const RETRY_MS = { least: 5000, most: 3_600_000 }

/** The most files prefetched at once, so that a file which a reader requests shares the connection with few others. */
const MAX_COMING = 4
const COMING_MS = 60_000

/** The pieces after which a file lets the next one have its turn. */
const PIECES_IN_TURN = { asked: 1, owed: 64, ahead: 1 }

type Lane = keyof typeof PIECES_IN_TURN

interface Job {
  readonly name: string
  readonly fact: Fact
  lane: Lane
  pieces: number
  /** The offset at which the peer resumes the transfer; undefined until the peer has reported it. */
  at?: number | undefined
  refusal?: string
  /** True if the peer has answered that it lacks the wanted file. */
  isLacking?: boolean
  /** Set for a single question whether the peer has the file. It is not repeated. */
  answered?: (hasIt: boolean) => void
}

export interface RefusedTransfer {
  /** `wanted` if this node asks for the file, and `owed` if it sends it. */
  readonly fact: Fact
  readonly code: string
}

/**
 * Sends one link's requests for files. It waits for each answer before the next request, so that entries never queue
 * behind more than one piece.
 */
export class Courier {
  readonly #context: FileContext
  readonly #link: Link
  readonly #isToLeader: boolean
  readonly #jobs = new Map<string, Job>()
  readonly #lanes = { asked: new Set<Job>(), owed: new Set<Job>(), ahead: new Set<Job>() }
  readonly #refused = new Set<Job>()
  /** The files that the peer has promised. */
  readonly #coming = new Set<string>()
  readonly #pace = new Pace()
  #answered: ((answer: Answer) => void) | undefined
  #cancelRetry: CancelTimer | undefined
  #cancelComing: CancelTimer | undefined
  #retries = 0
  #isRunning = false
  #isClosed = false

  constructor(context: FileContext, link: Link, isToLeader: boolean) {
    this.#context = context
    this.#link = link
    this.#isToLeader = isToLeader
  }

  /** The error of some job that waits for another try. */
  get refusal(): string | undefined {
    return this.#refused.values().next().value?.refusal
  }

  /** Lists the transfers of files that have failed, and wait for another try. */
  get refused(): RefusedTransfer[] {
    const { open } = this.#context.ledger
    return [...this.#refused]
      .filter(({ name, fact }) => (fact.kind === 'wanted' ? open.has(name) : !fact.owner))
      .map(({ fact, refusal }) => ({ fact, code: refusal! }))
  }

  /** Lists the wanted files that the peer may have, or has promised. */
  get pending(): string[] {
    const { open } = this.#context.ledger
    return [...this.#jobs.values()]
      .filter(({ name, fact, isLacking }) => fact.kind === 'wanted' && !isLacking && open.has(name))
      .map(({ fact }) => fact.file)
  }

  /** Returns the error that delays the job for a file record, if any. */
  refusalOf(fact: Fact): string | undefined {
    if (this.#jobs.size === 0) return undefined
    return this.#jobs.get(this.#context.ledger.nameOf(fact))?.refusal
  }

  /** Queues the request for an `owed`, `wanted` or `claim` fact. */
  add(fact: Fact, lane: Lane): void {
    const name = this.#context.ledger.nameOf(fact)
    const known = this.#jobs.get(name)
    if (known && (lane !== 'asked' || !this.#lanes[known.lane].delete(known))) return
    const job = known ?? { name, fact, lane, pieces: 0 }
    job.lane = lane
    this.#jobs.set(name, job)
    this.#lanes[lane].add(job)
    void this.#run()
  }

  /** Asks the peer to send a wanted file only if it has it now. Resolves to true if it will. */
  inquire(fact: Fact): Promise<boolean> {
    const name = this.#context.ledger.nameOf(fact)
    if (this.#isClosed || this.#jobs.has(name)) return Promise.resolve(false)
    return new Promise((answered) => {
      const job: Job = { name, fact, lane: 'asked', pieces: 0, answered }
      this.#jobs.set(name, job)
      this.#lanes.asked.add(job)
      void this.#run()
    })
  }

  /** True if the peer was asked for this file. */
  expects(path: string, file: string): boolean {
    return this.#jobs.has(this.#context.ledger.nameOf({ kind: 'wanted', file, path }))
  }

  /** Stops waiting for a file that has arrived, and sends it at once if it was refused, as when it was damaged. */
  arrived(path: string, file: string): void {
    const jobOf = (kind: Fact['kind']) =>
      this.#jobs.get(this.#context.ledger.nameOf({ kind, file, path }))
    const [wanted, owed] = [jobOf('wanted'), jobOf('owed')]
    if (wanted) this.#end(wanted)
    if (owed && this.#refused.delete(owed)) this.#lanes[owed.lane].add(owed)
    if (wanted ?? owed) void this.#run()
  }

  answer(answer: Answer): void {
    const answered = this.#answered
    if (answered === undefined) throw skerryError('LINK_PROTOCOL', 'nothing was asked about a file')
    this.#answered = undefined
    answered(answer)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRetry?.()
    this.#cancelComing?.()
    for (const { answered } of this.#jobs.values()) answered?.(false)
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    for (let job = this.#next(); job !== undefined; job = this.#next()) {
      try {
        if (job.fact.kind === 'wanted') await this.#want(job)
        else if (job.fact.owner === undefined) await this.#sendPiece(job)
        else await this.#passOn(job)
      } catch (error) {
        this.#postpone(job, error)
      }
    }
    this.#isRunning = false
  }

  #next(): Job | undefined {
    if (this.#isClosed) return undefined
    const { asked, owed, ahead } = this.#lanes
    const isFull = this.#coming.size >= MAX_COMING
    if (isFull && ahead.size > 0) {
      // A promised file may never come.
      this.#cancelComing ??= this.#context.env.setTimer(COMING_MS, () => {
        this.#cancelComing = undefined
        this.#coming.delete(this.#coming.values().next().value ?? '')
        void this.#run()
      })
    }
    return [asked, owed, ...(isFull ? [] : [ahead])]
      .find(({ size }) => size > 0)
      ?.values()
      .next().value
  }

  async #want(job: Job): Promise<void> {
    if (!this.#context.ledger.open.has(job.name)) return this.#end(job)
    const does = job.answered ? 'inquire' : 'want'
    const { complete, isClaimed } = await this.#ask(job, { does })
    if (job.answered && !complete) return this.#end(job)
    job.answered?.(true)
    job.isLacking = !complete
    if (job.isLacking) this.#context.changed()
    if (!complete && !isClaimed)
      confirmLoss(this.#context.ledger, job.name).catch(this.#context.failed)
    // Keep the job known until the file is here, so that the peer is asked once.
    if (this.#lanes[job.lane].delete(job) && complete) this.#coming.add(job.name)
  }

  async #passOn(job: Job): Promise<void> {
    if (!this.#context.ledger.open.has(job.name)) return this.#end(job)
    await this.#ask(job, {
      does: 'claim',
      reads: sharedKeys(await sourcesOf(this.#context, job.fact), this.#link.session!.keys),
    })
    await this.#delivered(job)
  }

  async #sendPiece(job: Job): Promise<void> {
    const { store, volume, hashOf } = this.#context
    const { file, path } = job.fact
    const size = await volume.size(file)
    // Stop trying once nothing refers to a refused file. A new reference makes it owed again.
    const isGivenUp = job.refusal !== undefined || size === undefined
    if (isGivenUp && !(await isReferred(store, path!, file))) return this.#delivered(job)
    if (size === undefined) return this.#sendLost(job)
    // Don't send a file again and again that this node's disk has damaged.
    if (job.refusal === 'SKERRY_FILE_DAMAGED' && (await hashOf(file)) !== file)
      throw skerryError('FILE_DAMAGED', file)
    const at = Math.min(size, job.at ?? 0)
    const bytes = new Uint8Array(job.at === undefined ? 0 : Math.min(this.#pace.bytes, size - at))
    let filled = 0
    for await (const part of volume.read(file, at, at + bytes.length)) {
      bytes.set(part, filled)
      filled += part.length
    }
    const { received, complete } = await this.#ask(job, { does: 'piece', size, at, bytes })
    delete job.refusal
    if (complete) return this.#delivered(job)
    job.at = received
    const lane = this.#lanes[job.lane]
    if (++job.pieces % PIECES_IN_TURN[job.lane] === 0 && lane.delete(job)) lane.add(job)
  }

  /** Handles a file whose bytes this node has lost. Unless the leader has it, it remains unsent and is reported. */
  async #sendLost(job: Job): Promise<void> {
    const { file, size } = job.fact
    const question = { does: 'piece', size, at: 0, bytes: new Uint8Array() } as const
    if (!this.#isToLeader || (await this.#ask(job, question)).complete) return this.#delivered(job)
    throw skerryError('FILE_FAILED', file, 'it is gone from this node')
  }

  /** Sends a request. If the link ends first, the promise never settles, and the next link does the job. */
  async #ask(
    { fact: { path = '', file } }: Job,
    asked: Omit<Asked, 'path' | 'file'>,
  ): Promise<Answer> {
    const { env } = this.#context
    const sentMs = env.monotonicMs()
    const answer = await new Promise<Answer>((resolve) => {
      this.#answered = resolve
      this.#link.wire.send(requestMessage({ path, file, ...asked }))
    })
    this.#pace.note(asked.bytes?.length ?? 0, env.monotonicMs() - sentMs)
    if (answer.refusal === undefined) return answer
    const code = answer.refusal.slice(0, 64) as SkerryError['code']
    throw new SkerryError(
      code,
      502,
      `${this.#link.peer!.nodeId} refuses the file of '${path}': ${code}`,
    )
  }

  async #delivered(job: Job): Promise<void> {
    const { ledger } = this.#context
    if (this.#isToLeader) await ledger.inTurn(() => ledger.save([], [job.fact]))
    this.#end(job)
    if (this.#isToLeader || this.#retries > 0) this.#context.changed()
    if (this.#jobs.size === 0) this.#retries = 0
  }

  #end(job: Job): void {
    job.answered?.(false)
    this.#jobs.delete(job.name)
    this.#coming.delete(job.name)
    this.#refused.delete(job)
    this.#lanes[job.lane].delete(job)
  }

  #postpone(job: Job, error: unknown): void {
    if (this.#isClosed) return
    // A peer that may not pass the file on refuses the question.
    if (job.answered) return this.#end(job)
    this.#context.failed(error)
    job.refusal = error instanceof SkerryError ? error.code : 'SKERRY_FILE_FAILED'
    job.at = undefined
    this.#context.changed()
    this.#lanes[job.lane].delete(job)
    this.#refused.add(job)
    const pauseMs = backoffSpanMs(this.#retries, RETRY_MS.least, RETRY_MS.most)
    this.#cancelRetry ??= this.#context.env.setTimer(pauseMs, () => {
      this.#cancelRetry = undefined
      this.#retries++
      for (const each of this.#refused) this.#lanes[each.lane].add(each)
      this.#refused.clear()
      void this.#run()
    })
  }
}
