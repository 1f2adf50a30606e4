import { DatabaseSync } from 'node:sqlite'
import type { SqlDatabase } from '../../../src/client.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'

/**
 * A real SQLite with the methods of expo-sqlite. Each answers in a later turn, so that other calls can come between.
 */
export function sqlDatabase(path: string): SqlDatabase & { close(): void } {
  const database = new DatabaseSync(path)
  return {
    execAsync: (sql) => turnEnd().then(() => database.exec(sql)),
    runAsync: (sql, values) => turnEnd().then(() => database.prepare(sql).run(...values)),
    getAllAsync: (sql, values) =>
      turnEnd().then(() => database.prepare(sql).all(...values) as unknown[]),
    close: () => database.close(),
  }
}
