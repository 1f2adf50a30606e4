import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { holdsData } from '../../store/backup/directory.ts'
import { LocalStore } from '../../store/local.ts'
import { openEngine } from '../../store/sqlite.ts'
import type { CommitObserver } from '../../store/store-engine.ts'
import { readTable, supersedeEpochs } from '../registry/embedded.ts'
import { type ConversionCheck, convertKeeper, isKeeperAhead } from '../registry/former-keeper.ts'
import type { Registry } from '../registry/registry.ts'

/** A file beside a registry that has been copied to a database. */
const MOVED = 'moved.txt'

export interface RegistryHooks {
  readonly check?: ConversionCheck
  readonly observer?: CommitObserver | undefined
}

/** Opens or creates the store of an embedded registry. */
export async function openRegistryStore(
  directory: string,
  env: Env,
  { check, observer }: RegistryHooks = {},
): Promise<LocalStore> {
  const store = await LocalStore.open(await openEngine(directory, { observer }), env)
  try {
    await convertKeeper(store, env, check)
  } catch (error) {
    await store.close()
    throw error
  }
  return store
}

/** Keeps a node from hosting this registry again, which would run a second cluster beside that on `target`. */
export async function markMoved(directory: string, target: string): Promise<void> {
  const text = `This registry has moved to ${target}. No node hosts it while this file is here.\n`
  await writeFile(join(directory, MOVED), text, { flush: true })
}

/** @throws SKERRY_REGISTRY_MOVED */
export function assertNotMoved(directory: string): void {
  const file = join(directory, MOVED)
  if (existsSync(file)) throw skerryError('REGISTRY_MOVED', file)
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
