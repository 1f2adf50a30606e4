import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Paths of the files that compute longest, in that order. */
const CALCULATE = [
  ...[
    '/test/budget/bulk',
    '/test/sim/clocks',
    '/test/sim/topologies',
    '/test/sim/upheavals',
    '/test/sim/deletes',
  ],
  ...['/test/sim/', '/test/features/rollouts/simulation'],
  ...['/test/cluster/simulation', '/test/cluster/keepers', '/test/cluster/worlds', '/sim/events/'],
  ...['/test/store/sqlite', '/test/store/conversion/conversion', '/test/released/'],
]
/** Paths of the files that wait longest for processes, browsers and sockets. */
const WAIT = [
  ...['/test/cluster/restarts', '/chaos.test', '/test/guides/', '/test/operation/'],
  ...['/test/dashboard/', '/test/events/six-nodes', '/test/events/nodes', '/test/cluster/example'],
  ...[
    '/test/cluster/together',
    '/test/features/pivot/interop/',
    '/test/features/redis/',
    '/test/budget/',
    '/test/faults/',
  ],
  ...[
    '/test/store/backup/',
    '/test/events/server',
    '/test/features/pivot/defects',
    '/test/features/pivot/operation',
  ],
  ...[
    '/test/cli/',
    '/test/browser/',
    '/test/client/offline/',
    '/test/features/app/',
    '/test/server/proxy',
  ],
]

/**
 * Has long files begin first, so that none of them runs alone at the end, and those that wait beside those that
 * calculate. Vitest knows by itself how long files took the last time; in a fresh clone it would begin with the largest.
 */
export default class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const below = (paths: readonly string[]) => [
      ...new Set(paths.flatMap((path) => sorted.filter((file) => file.moduleId.includes(path)))),
    ]
    const [calculating, waiting] = [below(CALCULATE), below(WAIT)]
    const early = waiting.flatMap((file, at) => [file, ...calculating.slice(at, at + 1)])
    return [...new Set([...early, ...calculating, ...sorted])]
  }
}
