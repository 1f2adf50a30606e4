import type { Action } from '../../client/action.ts'
import type { RefusedWrite } from '../../client/writes.ts'
import type { Disk } from '../disk.ts'
import { type Tab, unlessRefused } from '../tills/till.ts'
import type { World } from '../world.ts'

export const PRIZE_ACTIONS: Record<string, Action<{ prize: number }>> = {
  'claim/*': {
    run: (_read, { prize }, { principal }) => [
      { op: 'set', path: `prizes/${prize}`, data: principal },
    ],
  },
}

export function isOfPrizes(path: string): boolean {
  return /^(claim|prizes)\//.test(path)
}

/** Has several users make the same call at the same path. It runs for one, and all others must be told so. */
export class Prizes {
  readonly #world: World
  /** The claims that devices have stored. */
  readonly #claims: { user: string; prize: number }[] = []
  #count = 0

  constructor(world: World) {
    this.#world = world
  }

  /** @param tabs one of each user */
  claim(tabs: readonly Tab[]): void {
    const prize = this.#count++
    for (const { client, user } of tabs)
      void unlessRefused(client.set(`claim/${prize}`, { prize })).then(() =>
        this.#claims.push({ user: user!, prize }),
      )
  }

  check(user: string, refused: readonly RefusedWrite[], disk: Disk): void {
    for (const { prize } of this.#claims.filter((claim) => claim.user === user)) {
      const hasWon = disk.shown(`prizes/${prize}`)?.data === JSON.stringify(user)
      const code = refused.find(({ write }) => write.path === `claim/${prize}`)?.error.code
      if (code !== (hasWon ? undefined : 'SKERRY_CALL_INVALID'))
        this.#world.fail(
          'caller',
          `${user} ${hasWon ? 'has' : 'lacks'} prize ${prize}, with ${code ?? 'no error'}`,
        )
    }
  }
}
