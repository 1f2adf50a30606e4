import { diagnoseCluster } from '../../../src/cluster/server/findings.ts'
import type { NodeReport } from '../../../src/core/fleet/report.ts'
import { diagnoseEvents } from '../../../src/events/server/findings.ts'
import { diagnoseApp } from '../../../src/features/app/server/feature.ts'
import { diagnoseIndexes } from '../../../src/features/indexes/findings.ts'
import { diagnosePivot } from '../../../src/features/pivot/findings.ts'
import type { FleetStatus } from '../../../src/features/status/overview.ts'
import { diagnoseData } from '../../../src/features/status/server/findings.ts'
import { diagnoseAll, diagnoseServer } from '../../../src/server/health/findings.ts'
import { diagnoseSync } from '../../../src/sync/findings.ts'

/** A status in which a test names only the fields that matter to it. */
export interface Sketch {
  readonly id: string
  readonly version: string
  readonly fleet?: readonly NodeReport[]
  readonly sync: {
    readonly links?: readonly object[]
    readonly peers?: readonly object[]
    readonly [field: string]: unknown
  }
  readonly [field: string]: unknown
}

const NONE = { count: 0, named: [] }
const SERVER = { ready: true, disk: 'ok', damagedCount: 0, accessErrors: [], deferred: 0 }
const LINK = { keys: [], unshared: [], refused: NONE, unaccepted: NONE }
const PEER = { recentLosses: 0, lateMs: 0, withheld: 0, lag: [] }

export const NO_BACKUP = 'backup | no backup; set --backup-to or --backup-dir'

/** Makes the status of a node `n` for the command to print, with nothing in the fields that a test leaves out. */
export function statusWith(sync: object, more: object = {}) {
  const { links = [] } = sync as Sketch['sync']
  return {
    ...SERVER,
    id: 'n',
    url: 'u',
    version: '1',
    seq: 1,
    uptimeMs: 0,
    overruled: [],
    belowZero: [],
    inDoubt: [],
    deviceConflicts: [],
    backupState: { isScheduled: false },
    fleet: [{ id: 'n', madeMs: 0, version: '1', peers: [] }],
    ...more,
    sync: {
      keys: ['a'],
      waiting: [],
      peers: [],
      clones: [],
      traffic: [],
      collection: {},
      withheld: 0,
      conflicts: 0,
      ...sync,
      links: links.map((link) => ({ ...LINK, ...link })),
    },
  }
}

/** Completes a sketch as its node would: asks the real parts for their findings. Its peers have found nothing. */
export function diagnosed(sketch: Sketch): FleetStatus {
  const { id, fleet = [], sync } = sketch
  const over = (usual: object, given: unknown) => ({ ...usual, ...(given as object) }) as never
  const list = (name: string) => (sketch[name] ?? []) as never
  const links = (sync.links ?? []).map((link) => over(LINK, link))
  const peers = (sync.peers ?? []).map((peer) => over(PEER, peer))
  const usualSync = { nodeId: id, clones: [], outdated: [], waiting: [], withheld: 0 }
  const answers = [
    diagnoseServer(over({ ...SERVER, refusedWrites: NONE }, sketch), fleet[0]?.disk),
    diagnoseSync(over(usualSync, { ...sync, links, peers })),
    diagnoseIndexes((list('indexes') as object[]).map((index) => over({ unique: [] }, index))),
    diagnoseData(list('inDoubt'), list('unshared')),
    diagnoseCluster(id, over({}, sketch['cluster'])),
    diagnoseEvents(id, over({ underReplicated: 0 }, sketch['events']), 0),
    diagnosePivot(id, over({ withheld: 0, cannotMerge: [], leaders: [] }, sketch['pivot'])),
    diagnoseApp(id, sketch['appProblem'] as string | undefined),
    fleet[0] ?? {},
  ]
  const own = diagnoseAll(
    id,
    answers.map((answer) => ({ name: '', diagnose: () => answer })),
  )
  const known = fleet.length > 0 ? fleet : [{ id, madeMs: 1e12, version: '1', peers: [] }]
  const unheard = new Set(known.flatMap((report) => report.peers.map((peer) => peer.id)))
  for (const report of known) unheard.delete(report.id)
  const others = [...unheard].map((other) => ({ id: other, madeMs: 0, version: '', peers: [] }))
  const reports = [...known, ...others].map((report) =>
    report.id === id ? { ...report, ...own } : { findings: [], ...report },
  )
  return { ...sketch, fleet: reports } as never
}
