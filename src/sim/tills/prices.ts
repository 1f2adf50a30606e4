import { ClientError } from '../../client/error.ts'
import type { RefusedWrite } from '../../client/writes.ts'
import type { Node } from '../node.ts'
import type { World } from '../world.ts'
import type { Tab } from './till.ts'
import { SUPERVISOR } from './users.ts'

/** Lets users try to change prices without the permission, and checks that each refusal holds and stays listed. */
export class Prices {
  readonly #world: World
  readonly #refused = new Set<string>()
  readonly #listed = new Set<string>()
  #tries = 0

  constructor(world: World) {
    this.#world = world
  }

  async tryToChange({ client, till, user }: Tab): Promise<void> {
    // Another user's tab could adopt the write while it is pending, and may then send it.
    if (user === undefined || user === SUPERVISOR || till.tabs.some((tab) => tab.user !== user))
      return
    const { userChanges } = till
    const path = `prices/${this.#tries++}`
    try {
      await client.set(path, { number: -1 })
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      if (error.status === 403 && till.userChanges === userChanges) this.#refused.add(path)
    }
  }

  noteListed(refused: readonly RefusedWrite[]): void {
    for (const { write } of refused) this.#listed.add(write.path)
  }

  check({ disk }: Node): void {
    for (const path of this.#refused) {
      if (disk.shown(path)) this.#world.fail('refusals', `${path} was refused, and written later`)
      if (!this.#listed.has(path))
        this.#world.fail('refusals', `${path} was refused, and is not listed`)
    }
  }
}
