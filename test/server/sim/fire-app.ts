import type { Action } from '../../../src/client/action.ts'
import type { FileReference } from '../../../src/core/file.ts'
import type { DeclaredTask } from '../../../src/features/tasks/definition.ts'

/** Sales add 1 to this counter, and each plain addition an amount of its own. So its value tells what it includes. */
export const TALLY = 'stock/tally'

/** Sales read this counter and patch it, while plain writes add 1. So two different values can look alike. */
export const SEATS = 'stock/seats'

export const TASKS = ['charges/*', 'reminders/*']

export interface Order {
  readonly ticket: string
  /** The address of the caller, and the version that they have last given to it. */
  readonly address?: { readonly path: string; readonly version: number }
  readonly file?: FileReference
}

export interface Invoice extends Order {
  /** Has the ticket, the number, and what tells the runs of the action apart. */
  readonly mark: string
  readonly number: number
  readonly shippedTo: number
}

/** What the app does outside of the node. */
export interface Outside {
  countRun(): number
  charge(ticket: string, key: string): void
  remind(name: string, key: string): void
}

export function createSale(outside: Outside): Action<Order> {
  return {
    async run(read, order) {
      const readField = async (path: string | undefined, field: string) =>
        ((path && (await read.get(path))?.data) as Record<string, number> | undefined)?.[field] ?? 0
      const { ticket, address } = order
      const number = (await readField('numbers/invoice', 'last')) + 1
      const mark = `sale-${ticket}-${number}-${outside.countRun()}`
      const shippedTo = await readField(address?.path, 'version')
      const writes = [
        { op: 'patch', path: 'numbers/invoice', data: { last: number } },
        { op: 'set', path: `invoices/${ticket}`, data: { ...order, mark, number, shippedTo } },
        { op: 'add', path: TALLY, data: { sum: 1 } },
        { op: 'patch', path: SEATS, data: { sum: (await readField(SEATS, 'sum')) + 1 } },
        { op: 'set', path: `charges/${ticket}`, data: { dueAt: 0, ticket } },
      ] as const
      return { result: mark, writes }
    },
  }
}

/** @param isAlive false once the process is killed, whose code the simulator may still run to its next timer */
export function declareTasks(outside: Outside, isAlive: () => boolean): DeclaredTask[] {
  return [
    {
      pattern: 'charges/*',
      task: {
        effect: (_read, { ticket }: Order, { key }) => isAlive() && outside.charge(ticket, key),
        run: () => [{ op: 'add', path: 'numbers/paid', data: { sum: 1 } }],
      },
    },
    {
      pattern: 'reminders/*',
      task: {
        effect: (_read, { name }: { name: string }, { key }) =>
          isAlive() && outside.remind(name, key),
      },
    },
  ]
}
