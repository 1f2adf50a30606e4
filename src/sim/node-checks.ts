import { matches } from '../core/path.ts'
import type { Commit, Write } from '../store/store.ts'
import type { Disk } from './disk.ts'
import type { Process } from './process.ts'
import type { Witness } from './witness.ts'
import type { World } from './world.ts'

/** The error codes that a request may fail with while the node's disk is failing or corrupt. */
export const DISK_ERRORS: ReadonlySet<string> = new Set([
  'SKERRY_WRITE_FAILED',
  'SKERRY_WRITE_UNSETTLED',
  'SKERRY_STORE_FAILED',
  'SKERRY_STORE_CLOSED',
  'SKERRY_ENTRY_DAMAGED',
])

/** The most commits that a light write lasts: the one under way, a heavy one, and its own. */
const COMMITS_OF_LIGHT = 3

/**
 * Starts timing a request, and returns a function to call at its end. That function fails the simulation if the request
 * took longer than the latency of the node's disk allows. A request for a long entry may last as long as its disk
 * keeps loading such entries, and a heavy write also as long as it keeps writing. Any other read takes no time.
 * @param request the path of a read, or the writes
 */
export function stopwatch(
  world: World,
  process: Process,
  disk: Disk,
  request: string | readonly Write[],
) {
  const what = typeof request === 'string' ? 'read' : 'write'
  const paths = typeof request === 'string' ? [request] : request.map(({ path }) => path)
  const isHeavy = paths.some((path) => typeof path === 'string' && disk.isLong(path))
  const { pauses, name } = process
  const { reopened, begun, loads, options } = disk
  const startMs = world.nowMs
  return (): void => {
    const commits = Math.min(1 + disk.begun - begun, isHeavy ? Infinity : COMMITS_OF_LIGHT)
    const loadingMs = isHeavy ? (1 + disk.loads - loads) * options.scanMs[1] : 0
    const limitMs = loadingMs + (what === 'read' ? 0 : commits * options.writeMs[1])
    const took = world.nowMs - startMs
    if (took <= limitMs + 0.01 || process.pauses > pauses) return
    // An interrupted write waits until the disk is reopened.
    if (disk.reopened > reopened) return
    world.fail('latency', `a ${what} on ${name} took ${took} ms, its disk ${limitMs}`)
  }
}

/**
 * Checks that a committed delete of a glob is durable. The disk may show a matching entry only if the same commit wrote
 * it.
 */
export function checkDeleted(
  world: World,
  { name, disk }: Witness,
  { changes, deleted = [], spares }: Commit,
): void {
  if (deleted.length === 0 || spares) return
  const written = new Set(changes.map(({ entry }) => entry.path))
  for (const path of disk.visiblePaths) {
    const glob = deleted.find((each) => matches(each, path))
    if (glob === undefined || written.has(path)) continue
    world.fail('durability', `${name} told that all of ${glob} is deleted, its disk shows ${path}`)
  }
}
