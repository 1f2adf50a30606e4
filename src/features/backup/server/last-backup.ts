import { lastBackupMs } from '../../../server/backup/last.ts'
import type { NodeContext } from '../../../server/feature.ts'
import { TimeBudget } from '../../../server/http/budget.ts'

/** The longest time that a scrape or a status waits for the store. */
const READ_MS = 500

/** The time of the node's last backup. Scrapes and the status must work while the store fails, so it is cached. */
export class LastBackup {
  ms: number | undefined
  readonly #context: NodeContext
  #reading: Promise<unknown> | undefined

  constructor(context: NodeContext) {
    this.#context = context
  }

  async refresh(): Promise<void> {
    const { store, env } = this.#context
    const read = async () => (this.ms = await lastBackupMs(store))
    this.#reading ??= Promise.allSettled([read()]).then(() => (this.#reading = undefined))
    await new TimeBudget(env, READ_MS).within(READ_MS, this.#reading)
  }
}
