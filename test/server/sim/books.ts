import type { Disk } from '../../../src/sim/disk.ts'
import type { World } from '../../../src/sim/world.ts'
import { ACCOUNT } from './box-office.ts'

/** A call that is under way when a proof arrives may still run. */
const IN_FLIGHT_MS = 500

/** What one run of the action writes, both as the seat and as its bill. */
export interface Sale {
  /** Names the call. */
  readonly ticket: string
  readonly seat: string
  readonly number: number
  /** Tells the runs of the action apart. A device's guess has 0. */
  readonly serial: number
}

/** What the data on a disk has been through. A copy of the disk takes this along. */
export interface Lineage {
  /** The number of each restore or empty start that has given it a key, newest first. */
  readonly keys: readonly number[]
  /** True from an empty start or a restore until the next resume. Users of the token file need no signature then. */
  readonly believes: boolean
  /** The runs of the store in whose midst it was copied. They look as if they had ended there. */
  readonly cutRuns: readonly string[]
}

/** What a device has been shown. */
export interface Witness {
  readonly user: string
  readonly seen: Set<number>
  /** The key of the node at the last check of the device's positions. */
  key: number | undefined
}

interface Attempt {
  readonly sale: Sale
  readonly run: string
  /** What is wrong if this attempt commits. */
  readonly violation: readonly [rule: string, message: string] | undefined
  /** True if the node lacked an earlier sale. */
  readonly isBlind: boolean
}

/**
 * Checks each sale against all that any run of the node has made. A lost sale is owed once a device that has seen it
 * has connected, unless the node can't believe that device.
 */
export class Books {
  lineage: Lineage = { keys: [0], believes: true, cutRuns: [] }
  /** True once a rule may be broken without a fault: after `--force`, or a sale before the proof of a loss. */
  isTainted = false
  /** True once any sale was lost. */
  hasLost = false
  readonly #world: World
  readonly #disk: Disk
  readonly #attempts: Attempt[] = []
  readonly #committed = new Set<Attempt>()
  /** For each owed sale: since when, and by whose device. */
  readonly #owed = new Map<Attempt, { sinceMs: number; users: Set<string> }>()
  readonly #givenUp = new Set<Attempt>()

  constructor(world: World, disk: Disk) {
    this.#world = world
    this.#disk = disk
  }

  get lost(): Sale[] {
    return this.#lost.map(({ sale }) => sale)
  }

  get #lost(): Attempt[] {
    return [...this.#committed].filter(({ sale }) => !this.#has(sale))
  }

  /** Called by the action's function on the node. Returns the sale to write. */
  attempt(draft: Omit<Sale, 'serial'>, user: string | undefined, run: string): Sale {
    const sale = { ...draft, serial: this.#attempts.length + 1 }
    const isProven = (lost: Attempt): boolean => {
      const { sinceMs = Infinity, users } = this.#owed.get(lost) ?? {}
      return users?.has(user ?? '') === true || sinceMs + IN_FLIGHT_MS < this.#world.nowMs
    }
    const owed = this.#lost.find((lost) => isProven(lost) && !this.#givenUp.has(lost))
    const earlier = [...this.#committed].find(
      (other) =>
        other.sale.ticket === sale.ticket &&
        (this.#has(other.sale) || isProven(other) || !this.lineage.cutRuns.includes(other.run)),
    )
    const violation = earlier
      ? (['once', `${sale.ticket} runs twice`] as const)
      : owed && (['pause', `${sale.ticket} runs without ${owed.sale.ticket}`] as const)
    this.#attempts.push({ sale, run, violation, isBlind: this.#lost.length > 0 })
    return sale
  }

  /** Finds the attempts that have committed. Call it after each commit, and before the disk goes back. */
  noteCommits(): void {
    for (const attempt of this.#attempts) {
      if (this.#committed.has(attempt) || !this.#has(attempt.sale)) continue
      this.#world.note(`sold: ${JSON.stringify(attempt.sale)}`)
      if (attempt.violation) this.#world.fail(...attempt.violation)
      this.#committed.add(attempt)
      this.isTainted ||= attempt.isBlind
    }
  }

  noteLoss(lineage: Lineage): void {
    this.lineage = lineage
    this.hasLost ||= this.#lost.length > 0
    this.#owed.clear()
  }

  noteWitness(witness: Witness): void {
    const { keys, believes } = this.lineage
    const isHeard = keys.includes(witness.key!) || (believes && witness.user !== ACCOUNT)
    witness.key = keys[0]
    for (const lost of this.#lost.filter(({ sale }) => witness.seen.has(sale.serial))) {
      const owed = this.#owed.get(lost) ?? { sinceMs: this.#world.nowMs, users: new Set() }
      if (isHeard) this.#owed.set(lost, { ...owed, users: owed.users.add(witness.user) })
      else witness.seen.delete(lost.sale.serial)
    }
  }

  /** @param owed the result of {@link Books.listOwed} from before the operator asked */
  noteResume(isForced: boolean, owed: readonly Sale[]): void {
    this.lineage = { ...this.lineage, believes: false }
    // Every resume is final.
    for (const lost of [...this.#lost, ...this.#owed.keys()]) this.#givenUp.add(lost)
    this.isTainted ||= isForced
    const missing = owed.find((sale) => !isForced && !this.#has(sale))
    if (missing) this.#world.fail('report', `the node resumes without ${missing.ticket}`)
    if (!isForced) this.checkRules()
  }

  listOwed(): Sale[] {
    return [...this.#owed.keys()].filter((each) => !this.#givenUp.has(each)).map(({ sale }) => sale)
  }

  /** Checks that each sale is there with all its effects or none, and that no seat or number was given out twice. */
  checkRules(): void {
    if (this.isTainted) return
    const sales = [...this.#committed].map(({ sale }) => sale)
    const present = sales.filter((sale) => this.#has(sale))
    for (const sale of sales) {
      const hasSeat = this.#read<Sale>(`seats/${sale.seat}`)?.serial === sale.serial
      if (hasSeat !== this.#has(sale)) this.#world.fail('whole', `${sale.ticket} is there in part`)
    }
    const counted = this.#read<{ last: number }>('numbers/bill')?.last ?? 0
    if (counted !== present.length)
      this.#world.fail('whole', `${present.length} bills, and the last number is ${counted}`)
  }

  #has({ number, serial }: Sale): boolean {
    return this.#read<Sale>(`bills/${number}`)?.serial === serial
  }

  #read<T>(path: string): T | undefined {
    const data = this.#disk.record(path)?.entry.data
    return data ? (JSON.parse(data) as T) : undefined
  }
}
