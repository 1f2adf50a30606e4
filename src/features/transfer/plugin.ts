import { nothingToReport } from '../../core/fleet/findings.ts'
import type { NodeParts, Plugin } from '../../server/feature.ts'
import { JSON_BODY, listOf, NDJSON, type Operation, ref } from '../../server/operation.ts'
import { pulledKeys } from '../../server/options/keys.ts'
import { skerryError } from '../../core/errors.ts'
import { serial } from '../../core/serial.ts'
import type { SqlValue } from '../../store/sqlite/report.ts'

export const operations: Record<string, Operation> = {
  'GET /_skerry/export': {
    summary: 'Streams the entries that readers see, one a line.',
    answers: { 200: NDJSON },
    query: ['key', 'members'],
  },
  'POST /_skerry/import': {
    summary:
      'Merges exported lines, all or none. Entries that may have been deleted here are left out, and listed as `leftOut`. `skipDeleted=false` writes them, and lists them as `revived`.',
    answers: { 200: ref('Any') },
    errors: [408, 409, 413, 415],
    query: ['key', 'skipDeleted'],
    body: [NDJSON],
    isBulk: true,
  },
  'POST /_skerry/compare': {
    summary:
      'Takes a batch of `set`, writes nothing, and tells for each the fields that it would have `changed` or `removed`, the `counts` of its entry, and when that was last `written` whole; `null` if there is none. A long answer ends early. With `creates=PATH`, it is refused while a peer may have entries beside that path which this node has lost in a restore.',
    answers: { 200: listOf({}) },
    errors: [408, 409, 413, 415],
    query: ['creates'],
    body: JSON_BODY,
  },
  'POST /_skerry/validate': {
    summary:
      'Takes a batch without deletes, refuses it as its write would, and writes nothing. Tells for each write the unique values that it `takes` and `frees`.',
    answers: { 200: listOf({}) },
    errors: [404, 408, 409, 412, 413, 415, 422],
    body: JSON_BODY,
  },
}

export type { SqlValue }

declare module '../../server/feature.ts' {
  interface FeatureNode {
    /**
     * Runs one read-only SQL statement on the node's data directory, in another thread. Read filters don't apply.
     * Statements run one at a time, each to its end.
     * @param values one for each `?` of the statement; a whole number is bound as an integer
     * @returns an object for each row, at most 64 MiB in all
     * @throws SKERRY_SQL_FAILED
     * @example await server.sql('select count(*) as sales from entries where path glob ?', ['sales/*'])
     */
    sql<Row = Record<string, SqlValue>>(
      statement: string,
      values?: readonly (SqlValue | boolean)[],
    ): Promise<Row[]>
  }
}

/** Adds the routes that export and import entries in bulk, and the method for SQL. */
export const transfer: Plugin = {
  async open({ store, options, env }) {
    const { transferRoutes } = await import('./server/routes.ts')
    const { compareRoute } = await import('./server/compare.ts')
    const { validateRoute } = await import('./server/validate.ts')
    const { Imports } = await import('./parts.ts')
    const { costOf } = await import('../../state/writes/cost.ts')
    const { runReport } = await import('../../store/sqlite/report.ts')
    const readOnly = pulledKeys(options.allKeys)
    const imports = new Imports(store, env)
    await imports.resume()
    const inTurn = serial()
    let parts: NodeParts
    return {
      name: 'transfer',
      diagnose: nothingToReport,
      members: {
        async sql<Row>(statement: string, values: readonly (SqlValue | boolean)[] = []) {
          const { data } = options
          if (data === undefined) throw skerryError('SQL_FAILED', 'this node has no data directory')
          return inTurn(async () => {
            await store.catchUp?.()
            return runReport<Row>(data, statement, values)
          })
        },
      },
      operations,
      attach: (given) => (parts = given),
      routes(app, { state }) {
        transferRoutes(app, store, readOnly, {
          isTask: (path) => state.text.parts.rules.tasks.has(path),
          merge(entries, by) {
            const merge = () => {
              parts.recovery.ancestry.recordImport()
              return imports.merge(entries, by)
            }
            const records = entries.filter(({ data }) => data === null).length
            const allowance = state.text.parts.quota?.allowanceOf(by)
            return allowance ? allowance.spend({ ...costOf(entries), records }, merge) : merge()
          },
        })
        compareRoute(app, state.text, parts.links)
        validateRoute(app, state.text)
      },
      stop: () => imports.close(),
    }
  },
}
