import type { OpenEngine } from './engine.ts'
import type { SqlDatabase } from './sqlite-engine.ts'

/**
 * Keeps the entries, writes and files of an offline client in SQLite. Files stay on the disk until they are read.
 * @param database one that nothing else uses, since other statements would end up in the client's transactions. The
 * client leaves it open.
 * @example connect(url, { offline: 'till', storage: sqliteStorage(openDatabaseSync('skerry.db')) })
 */
export function sqliteStorage(database: SqlDatabase | Promise<SqlDatabase>): OpenEngine {
  return async (name) => (await import('./sqlite-engine.ts')).sqliteEngine(await database, name)
}
