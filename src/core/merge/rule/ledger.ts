import { compare } from '../../entry.ts'
import { amountOf, amountText } from './amount.ts'
import {
  above,
  isLaterCopy,
  keyOfTally,
  type Signature,
  sourceOf,
  type Step,
  sumOf,
  type Tally,
  tallyKey,
  mergeOldSteps,
} from './tally.ts'

// The ledger of an entry has a row for each addition, and ledgers merge by union. A row is known by its source and
// serial number. Its timestamp only says whether it came after an assignment. Old rows fold into one tally for each
// source, so a row that arrives late still counts, and one that was folded does not count again.

/** One addition. Its parts are texts, since pages store each text once and most rows are only passed on. */
export interface AdditionRow {
  /** The node that accepted the addition, and its slot. */
  readonly source: string
  /** Grows with each row of a source, and is near the time at which that accepted it. */
  readonly serial: bigint
  readonly stamp: bigint
  /** Identifies an addition that several nodes may accept; otherwise 0. */
  readonly id: bigint
  /** The offline client or nothing, then a space and the holder of the token, if any. */
  readonly writer: string
  /** The keys of the fields, with tabs between. */
  readonly fields: string
  /** The amount for each field, with tabs between. */
  readonly amounts: string
}

/** Replaces the ids of folded rows: the time span of the rows that one source has accepted from one sender. */
export interface IdRange {
  readonly source: string
  /** An offline client; or a space and the holder of the token, for idempotency keys. */
  readonly sender: string
  /** The serial numbers of the last row, and of the last one that was void or 0. */
  readonly serial: bigint
  readonly voided: bigint
  /** The lowest and the highest timestamp. */
  readonly first: bigint
  readonly last: bigint
}

export interface Ledger {
  readonly idRanges?: readonly IdRange[]
  readonly tallies: readonly Tally[]
  /** Sorted by serial number. */
  readonly rows: readonly AdditionRow[]
}

export const NO_LEDGER: Ledger = { tallies: [], rows: [] }

/** The lowest slot of a source of rows. Nodes of format 4 use those below, and 0 for offline clients. */
export const FIRST_ROW_SLOT = 2 ** 32

export function amountFields(
  amounts: readonly (readonly [string, bigint])[],
): Pick<AdditionRow, 'fields' | 'amounts'> {
  return {
    fields: amounts.map(([field]) => field).join('\t'),
    amounts: amounts.map(([, amount]) => amountText(amount)).join('\t'),
  }
}

export function amountsOf(row: AdditionRow): [member: string, amount: bigint][] {
  const amounts = row.amounts.split('\t')
  return row.fields.split('\t').map((field, at) => [field, amountOf(amounts[at]!)!])
}

export function writerField({ origin, via, by }: Signature): string {
  return (via === undefined ? '' : origin) + (by === undefined ? '' : ` ${by}`)
}

export function authorOf({ source, writer }: AdditionRow): Signature {
  const [node, client] = [source.split(' ', 1)[0]!, writer.split(' ', 1)[0]!]
  const by = writer === client ? undefined : writer.slice(client.length + 1)
  return client === '' ? { origin: node, by } : { origin: client, by, via: node }
}

/** Sums the additions to each field. */
export function sumsOf({ tallies, rows }: Ledger): Map<string, bigint> {
  const sums = new Map<string, bigint>()
  const add = (field: string, amount: bigint) => sums.set(field, (sums.get(field) ?? 0n) + amount)
  for (const { field, steps } of tallies) add(field, sumOf(steps))
  for (const row of rows) for (const [field, amount] of amountsOf(row)) add(field, amount)
  return sums
}

/**
 * Merges the tallies and rows of two ledgers.
 * @param floorOf gives the timestamp up to which an assignment has replaced the additions to a field
 */
export function union(a: Ledger, b: Ledger, floorOf: (field: string) => bigint): Ledger {
  const tallies = new Map<string, Tally>()
  for (const tally of [...a.tallies, ...b.tallies]) {
    const key = keyOfTally(tally)
    const [rest, kept] = [above(tally, floorOf(tally.field)), tallies.get(key)]
    if (rest && (kept === undefined || isLaterCopy(rest, kept))) tallies.set(key, rest)
  }
  const rows: AdditionRow[] = []
  for (const row of withoutRepeats([...a.rows, ...b.rows], floorOf)) {
    const counts = (field: string): boolean =>
      row.stamp > floorOf(field) &&
      row.serial > (tallies.get(tallyKey(row.source, field))?.serial ?? -1n)
    const fields = row.fields.split('\t')
    if (fields.every(counts)) rows.push(row)
    else if (fields.some(counts))
      rows.push({ ...row, ...amountFields(amountsOf(row).filter(([field]) => counts(field))) })
  }
  return { tallies: [...tallies.values()], rows }
}

/**
 * Sorts and deduplicates rows. An addition that another source has too is kept with amounts of 0, so that all nodes
 * learn of the duplicate.
 */
function withoutRepeats(all: AdditionRow[], floorOf: (field: string) => bigint): AdditionRow[] {
  const isErased = ({ fields, stamp }: AdditionRow) =>
    fields.split('\t').every((field) => stamp <= floorOf(field))
  // Within one millisecond, a source may reuse the serial number of a row that an assignment has erased.
  const isReused = (a: AdditionRow, b: AdditionRow) => a.id !== b.id && [a, b].some(isErased)
  // Of two copies the earlier timestamp wins, since it comes from correcting a fast clock.
  all.sort(
    (a, b) =>
      compare(a.serial, b.serial) || compare(a.source, b.source) || compare(a.stamp, b.stamp),
  )
  const rows: AdditionRow[] = []
  const ids = new Set<bigint>()
  for (const row of all) {
    const last = rows.at(-1)
    if (last?.serial !== row.serial || last.source !== row.source || isReused(last, row)) {
      rows.push(row.id !== 0n && ids.has(row.id) ? voided(row) : row)
      ids.add(row.id)
    } else if (isVoid(row)) {
      rows[rows.length - 1] = voided(last)
    }
  }
  return rows
}

/** True if the row's id comes from an idempotency key, and not from an offline client. */
export function isKeyed(row: AdditionRow): boolean {
  return row.id !== 0n && authorOf(row).via === undefined
}

export function isVoid({ amounts }: AdditionRow): boolean {
  return !/[1-9]/.test(amounts)
}

export function voided(row: AdditionRow): AdditionRow {
  return isVoid(row) ? row : { ...row, amounts: row.amounts.replace(/[^\t]+/g, '0') }
}

/** Adds a row at the end. Raises its serial number above all rows, and above the tallies of its source. */
export function appended(ledger: Ledger, row: AdditionRow): Ledger {
  let last = ledger.rows.at(-1)?.serial ?? 0n
  for (const tally of ledger.tallies)
    if (tally.serial > last && sourceOf(tally) === row.source) last = tally.serial
  return { ...ledger, rows: [...ledger.rows, { ...row, serial: raiseSerial(row.serial, last) }] }
}

/** Returns the serial number of a row that arrives at the time `now`, and follows the number `last`. */
export function raiseSerial(now: bigint, last: bigint): bigint {
  // Step by a part of the time, or a node whose disk was put back would use a number again.
  return now > last ? now : last + 1n + (now % 65_521n)
}

/** Moves the first `count` rows into the tallies of their sources, which keep at most `most` steps. */
export function intoTallies(ledger: Ledger, count: number, most?: number): Ledger {
  const tallies = new Map(ledger.tallies.map((each) => [keyOfTally(each), each]))
  const grown = new Map<string, Tally & { serial: bigint; steps: Step[] }>()
  for (const row of ledger.rows.slice(0, count)) {
    for (const [field, amount] of amountsOf(row)) {
      const key = tallyKey(row.source, field)
      if (!grown.has(key)) {
        const [origin, slot] = row.source.split(' ') as [string, string]
        const { steps = [], isSummed = false, isInexact, isCopy } = tallies.get(key) ?? {}
        grown.set(key, {
          field,
          author: { origin },
          slot: Number(slot),
          serial: 0n,
          steps: [...steps],
          isSummed,
          isInexact,
          isCopy,
        })
      }
      grown.get(key)!.serial = row.serial
      grown.get(key)!.steps.push([row.stamp, amount])
    }
  }
  for (const [key, tally] of grown) tallies.set(key, mergeOldSteps(tally, most))
  return { tallies: [...tallies.values()], rows: ledger.rows.slice(count) }
}
