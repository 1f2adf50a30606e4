import { actionsScenario } from './actions/scenario.ts'
import { flapping, unforgotten } from './comebacks.ts'
import { commitScenario } from './commits.ts'
import { deletionScenarios } from './deletion.ts'
import { laterScenario } from './later.ts'
import { userScenario } from './users.ts'
import { pivotDefects } from './pivot-defects.ts'
import { oneWayScenario } from './one-way.ts'
import { replacementScenario } from './replacement/scenario.ts'
import { evictionScenario } from './eviction.ts'
import { restoresScenario } from './restores/scenario.ts'
import { rolloutScenario } from './rollout.ts'
import type { Scenario } from './scenario.ts'
import { played, type Scene } from './scene.ts'
import { backups } from './scenes/backups.ts'
import { clone } from './scenes/clones.ts'
import { damage } from './scenes/damage.ts'
import { collection, fencing } from './scenes/deletes.ts'
import { drift } from './scenes/drift.ts'
import { following } from './scenes/following.ts'
import { mixedLeaders } from './scenes/leaders.ts'
import { returning } from './scenes/returning.ts'
import { permissions } from './scenes/permissions.ts'
import { rotationScene } from './scenes/rotation.ts'
import { thin } from './scenes/thin.ts'
import { topologyScene } from './scenes/topologies.ts'
import { watching } from './scenes/watching.ts'
import { tasksScenario } from './tasks/scenario.ts'
import { backlogsScenario } from './tills/backlogs.ts'
import { carersScenario } from './tills/carers.ts'
import { encryptedTillsScenario, quotasScenario, tillsScenario } from './tills/season.ts'
import { conflictsScenario } from './tills/conflicts.ts'
import { copiesScenario } from './tills/copies.ts'
import { pagesScenario } from './tills/pages.ts'
import { reloadsScenario } from './tills/reloads.ts'
import { delayedTokensScenario, tokensScenario } from './tills/tokens.ts'
import { seasonScenario } from './season.ts'

/** The randomised scenarios for each way of linking nodes. */
export const topologies: readonly Scene[] = [
  topologyScene('star'),
  topologyScene('chain'),
  topologyScene('tree'),
  topologyScene('mesh'),
  mixedLeaders,
  thin,
]

/** The randomised scenarios about deletes and tombstone collection. */
export const deletes: readonly Scene[] = [collection, fencing, returning]

/** The randomised scenarios about cloned nodes and rotated secrets. */
export const upheavals: readonly Scene[] = [clone, rotationScene()]

/** The randomised scenarios about disks that corrupt or lose data. */
export const disks: readonly Scene[] = [damage]

/** The randomised scenarios about wrong clocks. */
export const clocks: readonly Scene[] = [drift]

/** The randomised scenarios about subscribers. */
export const views: readonly Scene[] = [watching]

/** All randomised scenarios. */
export const scenes: readonly Scene[] = [
  ...topologies,
  ...deletes,
  ...upheavals,
  ...disks,
  ...clocks,
  ...views,
]

export const scenarios: ReadonlyMap<string, Scenario> = new Map(
  [
    ...[...scenes, permissions, backups, following].map((scene) => played(scene)),
    ...pivotDefects,
    ...deletionScenarios(),
    flapping,
    unforgotten,
    commitScenario(),
    laterScenario(),
    oneWayScenario(),
    restoresScenario(),
    evictionScenario(),
    tillsScenario(),
    encryptedTillsScenario(),
    quotasScenario(),
    reloadsScenario(),
    backlogsScenario(),
    conflictsScenario(),
    carersScenario,
    tokensScenario,
    delayedTokensScenario(),
    pagesScenario,
    copiesScenario(),
    actionsScenario(),
    tasksScenario(),
    replacementScenario(),
    rolloutScenario(),
    userScenario,
    seasonScenario('season', { shops: 40 }),
    seasonScenario('small-season', { shops: 4 }),
    seasonScenario('stocktakes', { shops: 6, takesStock: true }),
  ].map((scenario) => [scenario.name, scenario]),
)
