import { matches } from '../src/core/path.ts'
import type { Commit } from '../src/store/store.ts'
import type { Witness } from './witness.ts'
import type { World } from './world.ts'

/**
 * Checks that a committed range delete is durable as a whole: no entry from before it is still
 * visible on disk.
 */
export function checkDeleted(
  world: World,
  { name, disk }: Witness,
  { changes, deleted = [] }: Commit,
): void {
  if (deleted.length === 0) return
  const written = new Set(changes.map(({ entry }) => entry.path))
  for (const path of disk.visiblePaths) {
    const glob = deleted.find((each) => matches(each, path))
    if (glob === undefined || written.has(path)) continue
    world.fail('durability', `${name} told that all of ${glob} is deleted, its disk shows ${path}`)
  }
}
