import { runThrough } from '../../src/core/backlog.ts'
import { comparingEntries, EntryContents } from '../../src/state/live/contents.ts'
import { version } from '../store/suite/scene.ts'

/** Returns the operations that the watchers of an entry get for a change of its data, as if that lay at `pointer`. */
export function dataPatch(pointer: string, before: string, after: string): string[] {
  const contents = new EntryContents(version('a', 0, before))
  const changes = new Map([['a', version('a', 0, after)]])
  const operations = contents.apply(changes, runThrough(comparingEntries(contents, changes)))!
  return operations.map((operation) => operation.replace('"path":"/data', `"path":"${pointer}`))
}
