import { filesIn } from '../../../core/file.ts'
import type { Copy } from '../../../core/protocol/recovery-parser.ts'
import type { CopyAnswer } from '../../../core/protocol/recovery.ts'
import type { Principal } from '../../access/access.ts'
import type { StoreKeys } from '../../recovery/keys.ts'
import { Offer, type OfferParts, type RecoveryChoice } from './offer.ts'
import { type DeviceReports, mayReport } from './reports.ts'
import { type OpenedSeal, openSeal } from './seals.ts'
import { readSources } from './sources.ts'
import { sealWriter } from './trust.ts'
import type { UploadParts } from './uploads.ts'
import type { Witnesses } from '../../recovery/witnesses.ts'

const UNOPENED =
  'this node lacks the key of the call’s sealed result, so its writes can return only as copies, by --trust'

export interface SealParts extends OfferParts, UploadParts {
  readonly keys: StoreKeys
  readonly witnesses: Witnesses
  readonly reports: DeviceReports
}

/**
 * Answers the seals in one page of a device's copies, and writes their entries if an operator has asked for that. At
 * `reread` the device discards a seal for good, while at `release` it keeps it for another loss.
 */
export class SealOffer {
  /** The number of seals that are kept because of a conflict. */
  conflicts = 0
  readonly #parts: SealParts
  readonly #user: Principal
  readonly #isReported: boolean
  readonly #choice: RecoveryChoice | undefined

  constructor(parts: SealParts, user: Principal, isReported: boolean, choice?: RecoveryChoice) {
    this.#parts = parts
    this.#user = user
    this.#isReported = isReported
    this.#choice = choice
  }

  async answer(seal: Copy): Promise<CopyAnswer> {
    const { keys, pause, witnesses, reports } = this.#parts
    const opened = openSeal(keys, seal)
    if (opened === undefined) return this.#answerUnopened(seal)
    const decision = opened.trail[0]!
    await witnesses.accept(opened.trail)
    if (pause.losses.has(decision)) return 'release'
    if (reports.isDropped(opened.position.run)) return 'reread'
    const answer = await this.#offerEntries(seal.path, opened)
    if (answer === 'release') await pause.losses.markReturned(decision)
    return answer
  }

  /** The node has written these entries itself, so they need no permission of the device's user. */
  async #offerEntries(call: string, { position, copies }: OpenedSeal): Promise<CopyAnswer> {
    const asked = this.#choice
    const writer = sealWriter(this.#user)
    let isDropped = false
    const choice: RecoveryChoice | undefined = asked && {
      ...asked,
      trustedBy: writer,
      list: (change, copy) => {
        isDropped ||= change.outcome === 'dropped'
        const why = [`of the call ${call}`, change.why ?? []].flat().join(': ')
        asked.list({ ...change, why }, copy)
      },
    }
    const offer = new Offer(
      this.#parts,
      writer,
      {
        run: position.run,
        isReported: this.#isReported,
        isForeign: false,
        sealedAt: copies.reduce((last, { stamp }) => (stamp > last ? stamp : last), 0n),
        sources: readSources(this.#parts.store),
      },
      choice,
    )
    const answers = await offer.answer(copies)
    if (asked && !asked.dryRun && !asked.drop && !asked.dismiss)
      await this.#claimFiles(writer, copies)
    if (offer.conflicts > 0) this.conflicts++
    if (answers.includes('keep')) return 'keep'
    return isDropped ? 'reread' : 'release'
  }

  /**
   * Another device may have returned a later version of an entry first, without having the file of this call. Only the
   * files in the call's arguments are claimed, since anybody may have written the entry's other references.
   */
  async #claimFiles(writer: Principal, copies: readonly Copy[]): Promise<void> {
    const { state, files } = this.#parts
    const calls = copies.filter(({ path }) => state.parts.rules.actions.at(path))
    const passed = new Set(calls.flatMap(({ data }) => filesIn(data)))
    for (const { path, data } of copies) {
      const hashes = filesIn(data).filter((hash) => passed.has(hash))
      if (hashes.length > 0) await files()?.claimFiles(writer, path, hashes)
    }
  }

  #answerUnopened(seal: Copy): CopyAnswer {
    // No operator hears of an anonymous visitor's copies.
    if (!mayReport(this.#user)) return 'reread'
    const asked = this.#choice
    if (asked === undefined) return 'keep'
    const isShown = asked.dryRun || this.#parts.listed.get(seal)?.isShown
    const isDropped = asked.drop || (asked.dismiss && isShown)
    asked.list({ outcome: isDropped ? 'dropped' : 'skipped', path: seal.path, why: UNOPENED }, seal)
    return isDropped && !asked.dryRun ? 'reread' : 'keep'
  }
}
