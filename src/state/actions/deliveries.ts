import { readCallTime } from '../../core/action.ts'
import { CLIENT_ORIGIN } from '../../core/author.ts'
import type { Connection } from '../../core/commitment.ts'
import { SkerryError } from '../../core/errors.ts'
import { versionIn } from '../../core/merge/merge.ts'
import { assertWritable, pathFault } from '../../core/path.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import { deviceOf } from '../../core/write-base.ts'
import { authorName, type Decided, type Delivery } from '../../store/entry-store.ts'
import type { StateOptions } from '../options.ts'
import { QuotaError } from '../quota.ts'
import type { ClientWrite, DeliveryResult } from '../writes/client-write.ts'
import { outboxRequest, resultOf } from '../writes/delivery.ts'
import { type CallRequest, type Calls, hasCode, type OutboxMarks, ranBefore } from './calls.ts'
import { GroupMember, Overtaken } from './group.ts'

/** The most calls that run ahead of their commit. */
const MAX_GROUP_CALLS = 100

/** The device that delivers, and its connection. */
interface Sender {
  readonly origin: string
  readonly from: Connection | undefined
}

/** Runs the calls that come from the outbox of a device, each once and in their order. */
export class CallDeliveries {
  readonly #calls: Calls
  readonly #parts: Pick<StateOptions, 'store' | 'env'>

  constructor(calls: Calls, parts: Pick<StateOptions, 'store' | 'env'>) {
    this.#calls = calls
    this.#parts = parts
  }

  /**
   * Adds the result of each call to `results`. Resolves to false if the delivery has to end at one of them.
   * @throws the errors that hold back the whole outbox, such as those of the store or a quota
   */
  async deliver(
    client: string,
    writes: readonly ClientWrite[],
    from: Connection | undefined,
    results: DeliveryResult[],
  ): Promise<boolean> {
    const sender = { origin: CLIENT_ORIGIN + client, from }
    let mayGroup = true
    for (let at = 0; at < writes.length;) {
      const ahead = mayGroup ? writes.slice(at, at + MAX_GROUP_CALLS) : []
      const fresh: readonly ClientWrite[] =
        ahead.length > 1 ? await this.#listFresh(ahead, sender) : []
      const before = results.length
      if (fresh.length > 1) await this.#deliverGroup(fresh, sender, results)
      else results.push(await this.#deliver(writes[at]!, sender))
      const delivered = results.length - before
      at += delivered
      // If this answer is lost, the call comes again, and must still precede the later writes.
      if (typeof results.at(-1) !== 'string') return false
      // After a conflict, further groups would probably run their functions in vain too.
      mayGroup &&= delivered >= fresh.length
    }
    return true
  }

  /** Lists the calls up to the first that the store has seen. For a free path, asking the store changes nothing. */
  async #listFresh(writes: readonly ClientWrite[], sender: Sender): Promise<ClientWrite[]> {
    const { store } = this.#parts
    const free: ClientWrite[] = []
    for (const write of writes) {
      if (pathFault(write.path) !== undefined || (await store.newest(write.path))) break
      free.push(write)
    }
    if (free.length < 2) return []
    const probes = free.map((write) => createProbe(write, sender))
    const outcomes = await store.deliver(sender.origin, probes)
    const seen = outcomes.findIndex(({ outcome }) => outcome !== 'left')
    return seen < 0 ? free : free.slice(0, seen)
  }

  /** Delivers at least the first call. The group ends at one that is refused, fails or has to run again. */
  async #deliverGroup(
    writes: readonly ClientWrite[],
    sender: Sender,
    results: DeliveryResult[],
  ): Promise<void> {
    const slice = new TimeSlice(this.#parts.env)
    const members: GroupMember[] = []
    const settled: Promise<PromiseSettledResult<DeliveryResult>[]>[] = []
    for (const write of writes) {
      if (slice.isOver) await slice.next()
      if (members.some(({ hasFailed }) => hasFailed)) break
      const member = new GroupMember(members.at(-1))
      members.push(member)
      const delivery = this.#deliver(write, sender, member).finally(() => member.end())
      settled.push(Promise.allSettled([delivery]))
      await member.isSubmitted
    }
    for (const each of (await Promise.all(settled)).flat()) {
      if (each.status === 'rejected') {
        if (each.reason instanceof Overtaken) return
        throw each.reason
      }
      results.push(each.value)
      if (typeof each.value !== 'string') return
    }
  }

  /** @param member is set if the call is part of a group, and so is known to be new */
  async #deliver(write: ClientWrite, sender: Sender, member?: GroupMember) {
    const { path, by, stamp, setBack, step, place } = write
    let decided: Decided | undefined
    const device: OutboxMarks = {
      member,
      isInDoubt: write.isInDoubt,
      onDecided: (made) => (decided = made),
      call: { origin: sender.origin, stamp },
      calledAt: write.isMarked ? readCallTime(path) : undefined,
      delivery: { stamp, setBack, step, place },
      seen: write.seen?.stamp,
    }
    let repeat: DeliveryResult | undefined
    try {
      assertWritable(path)
      repeat = member ? undefined : await this.#findEarlierResult(write, sender)
      if (repeat === undefined) {
        const request = outboxRequest(write) as CallRequest
        const done = await this.#calls.perform(request, { from: sender.from }, device)
        if (!done.isRepeat) {
          write.decided = decided
          write.returned = done.result.returned
          return done.isPartly ? 'partly' : 'written'
        }
        // Another delivery has run it meanwhile, and only the store knows whether an addition was covered.
        repeat = (write.isMarked && (await this.#findEarlierResult(write, sender))) || 'known'
      }
    } catch (error) {
      repeat = await this.#judgeError(error, write, sender)
    }
    if (typeof repeat === 'string') write.returned = this.#calls.findResult(path, by, device)
    return repeat
  }

  async #judgeError(error: unknown, write: ClientWrite, sender: Sender): Promise<DeliveryResult> {
    // A store that fails, or a quota, holds back the whole outbox, and so keeps its order.
    if (!(error instanceof SkerryError) || error.status >= 500 || error instanceof QuotaError)
      throw error
    // The additions show that another node has run it, though its entry has yet to arrive.
    if (hasCode(error, 'ALREADY_WRITTEN')) return 'known'
    if (!hasCode(error, 'CALL_INVALID')) return error
    // Another tab has delivered it meanwhile. Or its entry has gone, and a marked call has a path of its own.
    return (await this.#findEarlierResult(write, sender)) ?? (write.isMarked ? 'known' : error)
  }

  /** Asks the store whether it would take the call, and stores nothing. Resolves to undefined if it would. */
  async #findEarlierResult(
    write: ClientWrite,
    sender: Sender,
  ): Promise<DeliveryResult | undefined> {
    const { path, isMarked } = write
    const outcomes = await this.#parts.store.deliver(sender.origin, [createProbe(write, sender)])
    if (outcomes[0]!.outcome === 'left') return undefined
    const result = resultOf(outcomes, path)
    if (isMarked) return result
    // An unmarked call may have a path that another call has used.
    const isTaken = result === 'overruled' || (await this.#isTaken(write, sender.origin))
    return isTaken ? ranBefore(path) : result
  }

  /** True if the path has the call of somebody else. The store takes a restamped call that has lost for a known one. */
  async #isTaken({ path, by }: ClientWrite, origin: string): Promise<boolean> {
    const stored = await this.#parts.store.newest(path)
    if (!stored || stored.data === null) return false
    const { author } = versionIn(stored).whole
    return author.by !== authorName(by) && deviceOf(author.origin) !== deviceOf(origin)
  }
}

/** Makes a delivery of the call that stores nothing. */
function createProbe(write: ClientWrite, { from }: Sender): Delivery {
  const { path, by, stamp, setBack, step, place } = write
  return { path, by, stamp, setBack, step, place, caller: from?.caller, decide: () => undefined }
}
