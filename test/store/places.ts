import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openEngine } from '../../src/store/sqlite.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import type { StorePlace } from './suite/scene.ts'

/** Memory that outlives the stores on it. */
export function memoryPlace(engine = new MemoryEngine()): Promise<StorePlace> {
  return Promise.resolve({
    open: (env, options) => LocalStore.open(engine, env, options),
    copy: () => memoryPlace(engine.copy()),
    remove: () => Promise.resolve(),
  })
}

/** A data directory of its own, with a copy of another one if there is one to copy. */
export async function diskPlace(original?: string): Promise<StorePlace> {
  const dir = await mkdtemp(join(tmpdir(), 'skerry-store-'))
  if (original !== undefined) await cp(original, dir, { recursive: true })
  return {
    open: async (env, options) => LocalStore.open(await openEngine(dir), env, options),
    copy: () => diskPlace(dir),
    remove: () => rm(dir, { recursive: true, force: true }),
  }
}
