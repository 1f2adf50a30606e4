import type { Env } from '../../core/env.ts'
import { Damage } from '../../store/disk/damage.ts'
import type { Engine } from '../../store/engine.ts'
import type { PartDamage } from '../../store/disk-health.ts'

export interface EventDamageParts {
  readonly env: Env
  readonly log: Engine
  readonly hints: Engine
  /** Called with the keys of the log's damaged records, before their repair. */
  readonly suspect: (keys: readonly string[]) => void
  readonly repair: () => Promise<unknown>
}

/**
 * Detects corrupt events on this node's disk, and restores them from other nodes once this node has
 * joined the cluster.
 */
export class EventDamage {
  readonly found: readonly PartDamage[]
  readonly #all: readonly Damage[]
  readonly #joined = Promise.withResolvers<void>()

  constructor({ env, log, hints, suspect, repair }: EventDamageParts) {
    const repairOnceJoined = async (): Promise<void> => {
      await this.#joined.promise
      await repair()
    }
    const events = new Damage({ env, engine: log, repair: repairOnceJoined })
    events.watch(() => suspect(events.keys))
    const kept = new Damage({
      ...{ env, engine: hints },
      repair: async () => {
        await repairOnceJoined()
        // Drop the damaged hints, since the repair has replicated their events.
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

  /** Signals that the node has joined the cluster, so repair from peers can start. */
  joined(): void {
    this.#joined.resolve()
  }

  close(): void {
    for (const damage of this.#all) damage.close()
  }
}
