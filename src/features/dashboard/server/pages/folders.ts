import type { Env } from '../../../../core/env.ts'
import { TimeSlice } from '../../../../core/time-slice.ts'
import type { SortedPaths } from '../sorted-paths.ts'

const MAX_FOLDERS = 200

/** Counts the entries at and below `group`, and those of each folder directly in it. */
export async function foldersIn(paths: SortedPaths, group: string, env: Env) {
  const prefix = `${group}/`
  const folders: { name: string; count: number }[] = []
  let [inGroup, folderCount] = [Number(paths.has(group)), 0]
  let last = { name: '', count: 0 }
  const slice = new TimeSlice(env)
  for (const chunk of paths.chunksOf(prefix)) {
    if (slice.isOver) await slice.next()
    inGroup += chunk.length
    for (const path of chunk) {
      const end = path.indexOf('/', prefix.length)
      if (end === -1) continue
      const name = path.slice(prefix.length, end)
      // The paths below one folder are adjacent in the sorted list.
      if (name !== last.name) {
        const isListed = folderCount++ < MAX_FOLDERS
        last = { name, count: Number(isListed && paths.has(prefix + name)) }
        if (isListed) folders.push(last)
      }
      last.count++
    }
  }
  return { folders, folderCount, inGroup }
}
