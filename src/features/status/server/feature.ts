import type { Principal } from '../../../server/access/access.ts'
import type { BuiltInFeature, NodeContext } from '../../../server/feature.ts'
import { diagnoseAll } from '../../../server/health/findings.ts'
import type { NodeStatus } from '../../../server/health/health.ts'
import { silent } from '../../../server/log.ts'
import type { State } from '../../../state/state.ts'
import { NegativeCounters } from './negative-counters.ts'
import { UncertainCounters } from './uncertain-counters.ts'
import { diagnoseData } from './findings.ts'
import { Overruled } from './overruled.ts'
import { diagnoseRegion } from './region.ts'
import { Unshared } from './unshared.ts'

/**
 * Adds data problems to the node's status: writes that lost a conflict, counters below 0 or uncertain, and unreplicated
 * entries.
 */
export async function statusFeature({ store, options }: NodeContext): Promise<BuiltInFeature> {
  const { keys, logger = silent } = options
  const overruled = new Overruled()
  const deviceConflicts = new Overruled()
  const unshared = new Unshared(store, keys)
  const belowZero = new NegativeCounters(logger)
  const doubts = new UncertainCounters(store, logger)
  await doubts
    .load()
    .catch((err: unknown) => logger.warn({ err }, 'the uncertain counters could not be read'))
  const unwatch = store.watch((commit) => {
    belowZero.follow(commit)
    doubts.follow(commit)
  })
  let state: State
  let status: () => NodeStatus
  const mayRead = (caller: Principal, path: string): boolean =>
    caller.may('read', path) && state.isOpen(path, 'read') && !state.parts.rules.reader(path)
  return {
    name: 'status',
    setup(node) {
      state = node.state.text
      status = () => node.status()
    },
    conflict: (conflict) => overruled.note(conflict),
    deviceConflict: (conflict) => deviceConflicts.note(conflict),
    diagnose: () => diagnoseData(doubts.named, unshared.status()),
    diagnoseRegion: (own, others) =>
      diagnoseAll(own.id, [
        { name: 'region', diagnose: () => diagnoseRegion(own, others, status()) },
      ]),
    statusFields: (caller) => ({
      overruled: overruled.named,
      deviceConflicts: deviceConflicts.named.filter(({ path }) => !caller || mayRead(caller, path)),
      // Counters are data, so permissions and read filters apply to them.
      belowZero: belowZero.named.filter(({ path }) => !caller || mayRead(caller, path)),
      inDoubt: doubts.named.filter(({ path }) => !caller || mayRead(caller, path)),
      unshared: unshared.status(),
    }),
    start() {
      unshared.start((error) => {
        logger.warn({ err: error }, 'entries outside of the shared patterns were not counted')
      })
    },
    stop() {
      unshared.stop()
      unwatch()
    },
  }
}
