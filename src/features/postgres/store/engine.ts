import type { Env } from '../../../core/env.ts'
import { SkerryError, skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import type { StoreEngine } from '../../../store/store-engine.ts'
import { Copy } from './copy.ts'
import type { StoreSettings } from './options.ts'
import { PostgresSharing, SEE_STATUS } from './sharing.ts'
import { reasonOf } from '../../../core/reason.ts'

/**
 * Opens an engine that writes to PostgreSQL, and reads from a copy in SQLite, since a store reads synchronously.
 * @throws SKERRY_POSTGRES_UNAVAILABLE, SKERRY_POSTGRES_UNFIT, SKERRY_POSTGRES_OTHER_STORE, or an error of the directory
 */
export async function openPostgresEngine(
  env: Env,
  settings: StoreSettings,
  beforeCreate?: () => Promise<void>,
): Promise<StoreEngine> {
  const copy = await Copy.open(settings.data)
  const sharing = new PostgresSharing(env, settings, copy)
  const close = async (): Promise<void> => {
    try {
      await sharing.close()
    } finally {
      await copy.close()
    }
  }
  try {
    await sharing.open(beforeCreate)
  } catch (error) {
    await close()
    if (error instanceof SkerryError) throw error
    throw skerryErrorFrom(error, 'POSTGRES_UNAVAILABLE', reasonOf(error))
  }
  const whole = (): StoreEngine => {
    if (copy.label?.isWhole && copy.damage === undefined) return copy.engine
    throw skerryError('POSTGRES_UNAVAILABLE', SEE_STATUS)
  }
  return {
    sharing,
    durable: true,
    crc32: copy.engine.crc32,
    maxLoadedCharacters: copy.engine.maxLoadedCharacters,
    get: (key) => whole().get(key),
    held: (path) => whole().held(path),
    scan: (range) => whole().scan(range),
    walk: (walk) => whole().walk(walk),
    paths: (pattern) => whole().paths!(pattern),
    collections: (glob, limit) => whole().collections!(glob, limit),
    lengthOf: (...given) => copy.engine.lengthOf!(...given),
    write: (steps, shown) => sharing.write(steps, shown),
    get trouble() {
      return sharing.trouble
    },
    get pinnedLogBytes() {
      return copy.engine.pinnedLogBytes
    },
    watchTrouble: (listener) => sharing.troubleListeners.push(listener),
    watchLoss: (listener) => sharing.watchLoss(listener),
    close,
  }
}
