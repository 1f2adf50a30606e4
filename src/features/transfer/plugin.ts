import type { Plugin } from '../../server/feature.ts'
import { NDJSON, type Operation, ref } from '../../server/operation.ts'
import { pulledKeys } from '../../server/options/keys.ts'

export const operations: Record<string, Operation> = {
  'GET /_skerry/export': {
    summary: 'Streams the entries that readers see, one a line.',
    answers: { 200: NDJSON },
    query: ['key'],
  },
  'POST /_skerry/import': {
    summary: 'Merges exported lines, all or none.',
    answers: { 200: ref('Any') },
    errors: [408, 409, 413, 415],
    query: ['key'],
    body: [NDJSON],
  },
}

/** Adds the routes that export and import entries in bulk. */
export const transfer: Plugin = {
  async open({ store, options, env }) {
    const { transferRoutes } = await import('./server/routes.ts')
    const { Imports } = await import('./parts.ts')
    const readOnly = pulledKeys(options.allKeys)
    const imports = new Imports(store, env)
    await imports.resume()
    return {
      name: 'transfer',
      operations,
      routes: (app) => transferRoutes(app, store, readOnly, imports),
      stop: () => imports.close(),
    }
  },
}
