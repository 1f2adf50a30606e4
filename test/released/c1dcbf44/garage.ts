import type { Action } from '../../../src/client.ts'
import type { ServerOptions, TaskTry } from '../../../src/index.ts'
import { startIn } from './setup.ts'

// The app that has written `garage`, `doubt` and `seals`. Its mails, invoices, washes and tips no longer fail.

export const DEVICE = { offline: 'garage', keep: ['jobs/*', 'totals/*', 'tips/*', 'washed/*'] }

export const CHARGES_DUE_MS = Date.parse('2090-03-19T09:00Z')

/** Gives a job the next number. Its caller may read neither `audit/*` nor the task that it sets. */
const order: Action<{ job: string; dueAt?: number }> = {
  async run(read, { job, dueAt = CHARGES_DUE_MS }, { principal }) {
    const number = (await read.count('jobs/*')).count + 1
    return {
      writes: [
        { op: 'set', path: `jobs/${job}`, data: { number, by: principal } },
        { op: 'add', path: 'totals/all', data: { ordered: 1 } },
        { op: 'push', path: 'audit/*', data: { job } },
        { op: 'set', path: `charges/${job}`, data: { dueAt, job } },
      ],
      result: { number, code: `${job}-${number}` },
    }
  },
}

const wash: Action<{ car: string }> = {
  run: (_read, { car }) => [
    { op: 'add', path: 'totals/all', data: { washed: 1 } },
    { op: 'set', path: `washed/${car}`, data: {} },
  ],
}

/** Starts the node in `folder`. `tries` lists each try of a task. */
export async function startGarage(folder: string, options: ServerOptions = {}) {
  const tries: TaskTry[] = []
  const effect = (_read: unknown, _data: unknown, task: TaskTry) => void tries.push(task)
  const node = await startIn(folder, {
    id: 'garage',
    actions: { 'order/*': order, 'wash/*': wash },
    filters: { 'tips/*': { write: (_path, data: unknown) => data } },
    tasks: {
      'charges/*': { effect, run: () => [{ op: 'add', path: 'totals/all', data: { paid: 1 } }] },
      'mails/*': { effect, attempts: 2 },
      'invoices/*': { effect },
      'cron/nightly': { effect, cron: '0 2 * * *', timeZone: 'Europe/Berlin' },
    },
    ...options,
  })
  return { node, tries }
}
