import { matches } from '../src/core/path.ts'
import type { Commit } from '../src/store/store.ts'
import type { Witness } from './witness.ts'
import type { World } from './world.ts'

/** Checks that a reported delete by glob is durable as a whole: only later writes remain. */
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
