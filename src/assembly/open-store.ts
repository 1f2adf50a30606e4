import { skerryError } from '../core/errors.ts'
import { machineEnv } from '../server/machine/env.ts'
import { LocalStore } from '../store/local.ts'
import { MemoryEngine } from '../store/memory.ts'
import { openEngine } from '../store/sqlite.ts'
import type { Store } from '../store/store.ts'
import { plugins } from './plugins.ts'

/**
 * Opens a store for a key with a database of its own. Close it after the node that uses it.
 * @param directory created if it is missing; without one, the store is in memory
 * @throws SKERRY_OPTION_INVALID, SKERRY_DATA_DIR_IN_USE, SKERRY_DATA_DIR_UNREADABLE
 * @example
 * const users = await openStore('./users')
 * const server = await createServer({ data: './data', keys: [{ path: 'users/*', store: users }] })
 * await users.write([{ path: 'users/ada', decide: () => '{"name":"Ada"}' }])
 */
export async function openStore(directory?: string): Promise<Store> {
  if (directory !== undefined && (typeof directory !== 'string' || directory === '')) {
    throw skerryError('OPTION_INVALID', 'directory', directory, 'give a path, or none for memory')
  }
  const engine =
    directory === undefined
      ? new MemoryEngine(machineEnv)
      : await openEngine(directory, { reserve: true })
  try {
    if (directory !== undefined) for (const one of plugins) await one.checkData?.(engine, directory)
    return await LocalStore.open(engine, machineEnv)
  } catch (error) {
    await engine.close()
    throw error
  }
}
