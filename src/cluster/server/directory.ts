import { existsSync } from 'node:fs'
import type { Env } from '../../core/env.ts'
import { holdsData } from '../../store/backup/directory.ts'
import { LocalStore } from '../../store/local.ts'
import { openEngine } from '../../store/sqlite.ts'
import { convertKeeper, supersedeKeeper } from '../registry/former-keeper.ts'
import type { Registry } from '../registry/registry.ts'

/** Opens or creates the store of an embedded registry. */
export async function openRegistryStore(directory: string, env: Env): Promise<LocalStore> {
  const store = await LocalStore.open(await openEngine(directory), env)
  try {
    await convertKeeper(store, env)
  } catch (error) {
    await store.close()
    throw error
  }
  return store
}

export async function holdsDatabase(directory: string): Promise<boolean> {
  return existsSync(directory) && holdsData(directory)
}

/** Runs {@link supersedeKeeper} on the directory of a node that does not host its registry. */
export async function supersedeDirectory(
  directory: string,
  registry: Registry,
  env: Env,
): Promise<boolean> {
  if (!(await holdsDatabase(directory))) return false
  const store = await LocalStore.open(await openEngine(directory), env)
  try {
    return await supersedeKeeper(store, registry, env)
  } finally {
    await store.close()
  }
}
