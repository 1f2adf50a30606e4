import type { ActionPause } from '../../state/losses/action-pause.ts'
import { shortenRun, type Trail, TRAIL_RUNS } from '../../store/decisions.ts'
import type { Store } from '../../store/store.ts'
import type { StoreKeys } from './keys.ts'

/** Matches the run, number and time of each decision, and then the signature of these. */
const DECIDED = new RegExp(
  `^((?:[0-9a-f]{16}\\.[0-9a-z]{1,6}\\.[0-9a-z]{1,9} ){1,${2 * TRAIL_RUNS}})([\\w-]+)$`,
)

interface Witness {
  /** True for a peer that gets every path. Any other may lack effects of a decision, such as a counter of invoices. */
  readonly hasAllEntries?: boolean
  /** Is asked if no key of the store has signed the text. */
  readonly isBelieved?: () => Promise<boolean>
}

/** Gives the node's last decisions to devices, peers and backups, and hears these as witnesses of a loss. */
export class Witnesses {
  readonly #store: Store
  readonly #keys: StoreKeys
  readonly #pause: ActionPause
  readonly #failed: (error: unknown) => void
  #decided: string | undefined
  /** The text that was last signed, and the state of the store at the last read. */
  #signed = ''
  #readAt = ''

  constructor(store: Store, keys: StoreKeys, pause: ActionPause, failed: (error: unknown) => void) {
    this.#store = store
    this.#keys = keys
    this.#pause = pause
    this.#failed = failed
  }

  /** The signed text that a witness keeps. It includes all decisions whose data can be read. */
  get decided(): string | undefined {
    const { run, seq, generation, available } = this.#store
    const readAt = `${run} ${seq} ${generation} ${this.#pause.losses.revision}`
    if (readAt === this.#readAt || !available) return this.#decided
    this.#readAt = readAt
    try {
      const text = formatTrail(this.#pause.losses.listForWitness())
      if (text === this.#signed) return this.#decided
      const signature = text && this.#keys.sign(text)
      this.#decided = signature ? text + signature : undefined
      this.#signed = signature ? text : ''
    } catch (error) {
      // The caller is about to send a message, which may be the one that reports the store's failure.
      this.#failed(error)
    }
    return this.#decided
  }

  /**
   * Pauses the node if a witness proves a loss by the text that it has kept. One that is not understood proves nothing.
   */
  async hear(
    decided: string | undefined,
    { hasAllEntries, isBelieved }: Witness = {},
  ): Promise<void> {
    const [, text, signature] = DECIDED.exec(decided ?? '') ?? []
    if (text === undefined) return
    const shown = parseTrail(text)
    if (this.#keys.verify(text, signature!)) return this.accept(shown, hasAllEntries)
    // The present run has a key, so its decisions need a signature.
    if (await isBelieved?.())
      await this.accept(shown.filter(({ run }) => run !== shortenRun(this.#store.run)))
  }

  /** Takes decisions for true. */
  async accept(shown: Trail, hasAllEntries = false): Promise<void> {
    const { losses } = this.#pause
    await losses.witness(shown, hasAllEntries)
    // A full disk must not keep a device from reading. The pause then holds in memory.
    await losses.save().catch(this.#failed)
    this.#pause.refresh()
  }
}

function formatTrail(trail: Trail): string {
  return trail
    .map(({ run, number, atMs }) => `${run}.${number.toString(36)}.${atMs.toString(36)} `)
    .join('')
}

function parseTrail(text: string): Trail {
  return text
    .trimEnd()
    .split(' ')
    .map((each) => each.split('.') as [string, string, string])
    .map(([run, number, at]) => ({ run, number: parseInt(number, 36), atMs: parseInt(at, 36) }))
}
