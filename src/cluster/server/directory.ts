import { existsSync } from 'node:fs'
import type { Env } from '../../core/env.ts'
import { holdsData } from '../../store/backup/directory.ts'
import { LocalStore } from '../../store/local.ts'
import { openEngine } from '../../store/sqlite.ts'
import { readTable, supersedeEpochs } from '../registry/embedded.ts'
import { type ConversionCheck, convertKeeper, isKeeperAhead } from '../registry/former-keeper.ts'
import type { Registry } from '../registry/registry.ts'

/** Opens or creates the store of an embedded registry. */
export async function openRegistryStore(
  directory: string,
  env: Env,
  check?: ConversionCheck,
): Promise<LocalStore> {
  const store = await LocalStore.open(await openEngine(directory), env)
  try {
    await convertKeeper(store, env, check)
  } catch (error) {
    await store.close()
    throw error
  }
  return store
}

export async function holdsDatabase(directory: string): Promise<boolean> {
  return existsSync(directory) && holdsData(directory)
}

/**
 * Marks the registry in the directory of a node that uses another one as outdated, so that a later start on it, or a
 * copy of it, reports a loss and repeats no epoch.
 * @returns true if it is a keeper's, and has changes that `registry` lacks
 */
export async function supersedeDirectory(
  directory: string,
  registry: Registry,
  env: Env,
): Promise<boolean> {
  if (!(await holdsDatabase(directory))) return false
  const store = await LocalStore.open(await openEngine(directory), env)
  try {
    if (!(await readTable(store))?.isRewound) await supersedeEpochs(store, env)
    return await isKeeperAhead(store, registry, env)
  } finally {
    await store.close()
  }
}
