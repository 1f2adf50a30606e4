import type { Env } from '../../core/env.ts'
import { Damage } from '../../store/disk/damage.ts'
import type { Engine } from '../../store/engine.ts'
import type { PartDamage } from '../../store/disk-health.ts'

/** The parts that restore damaged or lost events. */
export interface EventDamageParts {
  readonly env: Env
  /** Of the event log, and of hints and list. */
  readonly log: Engine
  readonly hints: Engine
  /** Has all nodes compare what they have, and copies made of what is missing somewhere. */
  readonly repair: () => Promise<unknown>
}

/** Damage on the disks of the events of a node. Other nodes give back what they have, once it has joined them. */
export class EventDamage {
  /** Damage, by the part of the data. */
  readonly found: readonly PartDamage[]
  readonly #all: readonly Damage[]
  #join: () => void = () => undefined

  constructor({ env, log, hints, repair }: EventDamageParts) {
    const joined = new Promise<void>((resolve) => (this.#join = resolve))
    const mend = async (): Promise<void> => {
      await joined
      await repair()
    }
    const events = new Damage({ env, engine: log, mend })
    const kept = new Damage({
      ...{ env, engine: hints },
      mend: async () => {
        await mend()
        // The events themselves are complete again, so nobody needs what told of them.
        await hints.write(kept.keys.map((key) => ({ key })))
        kept.forget()
      },
    })
    this.#all = [events, kept]
    this.found = [
      ['events', events],
      ['hints', kept],
    ]
    for (const damage of this.#all) {
      damage.watchLoss()
      damage.scrubLater()
    }
  }

  /** The other nodes are known from now on. */
  joined(): void {
    this.#join()
  }

  close(): void {
    for (const damage of this.#all) damage.close()
  }
}
