import type { SyncEvent } from '../../sync/event.ts'
import type { RepairProgress } from '../../sync/repair/repairs.ts'
import type { RepairStatus } from '../../sync/status.ts'
import type { Logger } from '../log.ts'

/** Logs the events of replication links, and the progress of long anti-entropy repairs such as a first sync. */
export class LinkLog {
  readonly #logger: Logger
  /** The last logged progress of anti-entropy repair, by peer. Each peer has at most one repair running. */
  #repairs: ReadonlyMap<string, RepairProgress> = new Map()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  tell(event: SyncEvent): void {
    const logger = this.#logger
    const { type, ...fields } = event
    switch (type) {
      case 'linked':
        return logger.info(fields, 'linked')
      case 'drifted':
        return logger.warn(
          fields,
          'the clocks of this node and the peer are too far apart: set them right',
        )
      case 'steadied':
        return logger.info(fields, 'the clocks are together again')
      case 'unlinked': {
        const { peer, url, reason } = event
        return logger.warn({ peer, url, code: reason.code, reason: reason.message }, 'link lost')
      }
      case 'unreached':
        return logger.warn(fields, 'no link, tried on')
      case 'withheld': {
        const { peer, count } = event
        if (count === 0) return logger.info({ peer }, 'nothing of the peer is withheld any more')
        return logger.warn(
          { peer, count },
          'what the peer offers may undo forgotten deletes and is withheld: see skerry withheld',
        )
      }
      case 'unaccepted': {
        const { peer, count } = event
        if (count === 0) {
          return logger.info({ peer }, 'the peer withholds nothing of this node any more')
        }
        return logger.warn(
          { peer, count },
          'the peer withholds what this node has from before, until somebody decides there',
        )
      }
      case 'cloned':
        return logger.error(
          fields,
          'somebody else says to be this peer, and is kept out: maybe a copied data directory',
        )
      case 'relocation': {
        const { peer, url, refusal } = event
        if (refusal !== undefined) {
          return logger.warn(
            { peer, url, reason: refusal },
            'the leader moves, and is not followed',
          )
        }
        const message = url === undefined ? 'the leader stays where it is' : 'the leader will move'
        return logger.info({ peer, url }, message)
      }
      case 'relocation-known': {
        const { peer, url, refusal } = event
        if (refusal === undefined) {
          return logger.info({ peer, url }, 'the node knows where this leader will be')
        }
        return logger.warn({ peer, url, reason: refusal }, 'the node does not follow this leader')
      }
      case 'renewed':
        return logger.warn(fields, 'a new epoch has begun')
    }
  }

  /** Logs the progress of repairs. Called periodically. */
  follow(links: readonly RepairStatus[]): void {
    const before = this.#repairs
    this.#repairs = new Map(links.flatMap(repairOf))
    for (const [peer, { key }] of before) {
      if (this.#repairs.get(peer)?.key === key) continue
      const repaired = links.some((link) => isRepaired(link, peer, key))
      this.#logger.info({ peer, key }, repaired ? 'repaired' : 'the repair was cut off')
    }
    for (const [peer, repair] of this.#repairs) {
      const { key, done, total } = repair
      const logged = before.get(peer)
      if (logged?.key === key && logged.done === done && logged.total === total) continue
      this.#logger.info({ peer, key, done, total }, 'repairing')
    }
  }
}

function repairOf({ peer, repairing }: RepairStatus): [string, RepairProgress][] {
  return peer === undefined || repairing === undefined ? [] : [[peer, repairing]]
}

/** True if this link leads to the given peer, is open, and has finished the repair of the replicated glob `key`. */
function isRepaired(link: RepairStatus, peer: string, key: string): boolean {
  return link.peer === peer && link.open && !link.unrepaired.includes(key)
}
