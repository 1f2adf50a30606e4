import type { World } from '../../../src/sim/world.ts'
import { type Invoice, type Order, type Outside, SEATS, TALLY } from './fire-app.ts'
import type { FireMachine } from './fire-machine.ts'

/** Leaves two bits for each plain addition to the tally, above those of the sales. */
const FIRST_AMOUNT = 1024
export const MAX_ADDITIONS = 18

export const findAmount = (addition: number) => FIRST_AMOUNT * 4 ** addition
export const countIn = (sum: number, addition: number) => Math.floor(sum / findAmount(addition)) % 4

/** The plain writes that devices have made, or held at a loss. */
export interface Held {
  readonly memos: Set<string>
  readonly additions: Set<number>
  /** The last version of each address. */
  readonly addresses: Map<string, number>
}

/** What anybody outside of the node has seen of it, and the checks of its data against that. */
export class FireRecords implements Outside {
  readonly orders = new Map<string, Order>()
  /** The tickets whose callers have had an answer. */
  readonly answered = new Set<string>()
  /** The paths that a recovery has listed, or a device has reported as overruled. */
  readonly listed = new Set<string>()
  /** The reminders whose set or cancel was answered, and those whose cancel was at least sent. */
  readonly reminders = { set: new Set<string>(), cancelled: new Set(), mayBeCancelled: new Set() }
  /** The plain additions to the tally of which anybody was told. */
  readonly shownAdditions = new Set<number>()
  /** Is called after each output. */
  onOutput = (): void => undefined
  readonly #world: World
  readonly #sales = new Map<string, string>()
  readonly #memos = new Set<string>()
  readonly #keys = new Map<string, string>()
  /** The files that were lost before anybody had seen their sale. Its caller has to send them again. */
  readonly #unsentFiles = new Set<string>()
  #runs = 0

  constructor(world: World) {
    this.#world = world
  }

  countRun(): number {
    return ++this.#runs
  }

  /** Takes any output of the node. */
  see(text: string): void {
    for (const [mark, ticket] of text.matchAll(/sale-(t\d+)-\d+-\d+/g)) {
      const before = this.#sales.getOrInsert(ticket!, mark)
      if (before !== mark) this.#world.fail('stands', `${before} has become ${mark}`)
    }
    for (const [memo] of text.matchAll(/text-of-m\d+/g)) this.#memos.add(memo)
    this.onOutput()
  }

  charge(ticket: string, key: string): void {
    this.#world.note(`${ticket} is charged`)
    if (this.#keys.getOrInsert(ticket, key) !== key)
      this.#world.fail('stands', `${ticket} is charged under two keys`)
    this.onOutput()
  }

  remind(name: string, key: string): void {
    if (this.reminders.cancelled.has(name))
      this.#world.fail('stands', `${name} runs after its cancel was answered`)
    this.charge(name, key)
  }

  /** Lists the decisions that anybody has seen, and that a restored disk lacks. */
  async listLostDecisions(node: FireMachine): Promise<string[]> {
    const lost: string[] = []
    for (const [ticket, { file }] of this.orders) {
      const invoice = node.read<Invoice>(`invoices/${ticket}`)
      const mark = this.#sales.get(ticket)
      const isSeen = mark !== undefined || this.#keys.has(ticket)
      if (isSeen && (!invoice || (mark && invoice.mark !== mark))) lost.push(mark ?? ticket)
      if (!invoice || !file || (await node.volume.size(file.$file))) continue
      if (!isSeen) this.#unsentFiles.add(ticket)
      if (!this.#unsentFiles.has(ticket)) lost.push(`the file of ${ticket}`)
    }
    const { set, cancelled, mayBeCancelled } = this.reminders
    for (const name of set) {
      const isThere = node.read(`reminders/${name}`) !== undefined
      const isOwed = !mayBeCancelled.has(name) && !this.#keys.has(name)
      if (isThere ? cancelled.has(name) : isOwed) lost.push(`the last change of ${name}`)
    }
    return lost
  }

  /** Lists the plain writes that anybody was told of, and that a restored disk lacks. */
  listLostWrites(node: FireMachine): string[] {
    const { sum } = node.read<{ sum: number }>(TALLY)!
    return [
      ...[...this.#memos].filter((text) => !node.read(`memos/${text.slice('text-of-'.length)}`)),
      ...[...this.shownAdditions].flatMap((at) => (countIn(sum, at) ? [] : `the addition ${at}`)),
    ]
  }

  /** Checks the sales once all calls and tasks have run. Returns their number. */
  checkSales(node: FireMachine): number {
    const fail = (message: string) => this.#world.fail('stands', message)
    const invoices = [...this.orders.keys()].flatMap(
      (ticket) => node.read<Invoice>(`invoices/${ticket}`) ?? [],
    )
    for (const ticket of this.answered)
      if (!node.read(`invoices/${ticket}`)) fail(`${ticket} has no invoice`)
    const numbers = invoices.map(({ number }) => number).sort((a, b) => a - b)
    if (numbers.some((number, at) => number !== at + 1)) fail(`the numbers are ${numbers.join()}`)
    for (const { ticket, mark, address, shippedTo } of invoices) {
      if ((this.#sales.get(ticket) ?? mark) !== mark) fail(`${ticket} has become ${mark}`)
      if (!this.#keys.has(ticket)) fail(`${ticket} is not charged`)
      if (address && shippedTo < address.version && !this.listed.has(address.path))
        this.#world.fail('order', `${ticket} is shipped to an address from before its correction`)
    }
    const { sum } = node.read<{ sum: number }>('numbers/paid')!
    if (sum !== invoices.length) fail(`${sum} of ${invoices.length} sales count as paid`)
    for (const name of this.reminders.set)
      if (!this.reminders.mayBeCancelled.has(name) && !this.#keys.has(name))
        fail(`${name} has never run`)
    return invoices.length
  }

  /** @param seats the least and the most that the counter of seats may show beyond the sales */
  checkWrites(node: FireMachine, held: Held, sales: number, seats: readonly [number, number]) {
    const check = (path: string, isRight: boolean, what: string) => {
      if (!isRight && !this.listed.has(path)) this.#world.fail('returns', `${path} ${what}`)
    }
    for (const path of held.memos) check(path, node.read(path) !== undefined, 'is lost unlisted')
    for (const [path, version] of held.addresses)
      check(path, node.read<{ version: number }>(path)?.version === version, 'is outdated')
    const { sum } = node.read<{ sum: number }>(TALLY)!
    check(TALLY, sum % FIRST_AMOUNT === sales, `counts ${sum % FIRST_AMOUNT} of ${sales} sales`)
    for (let at = 0; at < MAX_ADDITIONS; at++) {
      // A conflict may keep an addition out, but nothing may count twice.
      if (countIn(sum, at) > 1) this.#world.fail('returns', `the addition ${at} counts twice`)
      check(TALLY, countIn(sum, at) === 1 || !held.additions.has(at), `lacks the addition ${at}`)
    }
    const added = node.read<{ sum: number }>(SEATS)!.sum - sales
    check(SEATS, added >= seats[0] && added <= seats[1], `has ${added} additions of ${seats[0]}`)
  }
}
