import type { Disk } from './disk.ts'
import type { Process } from './process.ts'
import type { World } from './world.ts'

/**
 * Starts timing a request. The returned function fails the simulation if it took longer than the
 * node's own disk explains.
 */
export function stopwatch(world: World, process: Process, disk: Disk, what: 'read' | 'write') {
  const limitMs = what === 'read' ? 0 : 2 * disk.options.writeMs[1]
  const { pauses, name } = process
  const { reopened } = disk
  const startMs = world.nowMs
  return (): void => {
    const took = world.nowMs - startMs
    if (took <= limitMs + 0.01 || process.pauses > pauses) return
    // An interrupted write waits until the disk is reopened.
    if (disk.reopened > reopened) return
    world.fail('latency', `a ${what} on ${name} took ${took} ms, its disk ${limitMs}`)
  }
}
