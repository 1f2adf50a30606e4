import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'

/** Imports a module from the installation that has the program `zero-cache`. */
export function importBeside(program, name) {
  return import(pathToFileURL(createRequire(program).resolve(name)).href)
}

/** Defines what the clients and the app's server share. */
export async function loadApp(program) {
  const zero = await importBeside(program, '@rocicorp/zero')
  const columns = {
    id: zero.string(),
    title: zero.string(),
    status: zero.string(),
    votes: zero.number(),
    owner: zero.string(),
  }
  const schema = zero.createSchema({
    tables: [zero.table('task').columns(columns).primaryKey('id')],
  })
  const { task } = zero.createBuilder(schema)
  const queries = zero.defineQueries({ all: zero.defineQuery(() => task) })
  const mutators = zero.defineMutators({
    claim: zero.defineMutator(async ({ tx, args: { id, owner } }) => {
      const found = await tx.run(task.where('id', id).one())
      if (found?.owner !== '') throw new Error('it is taken')
      await tx.mutate.task.update({ id, owner })
    }),
  })

  function connect(cacheURL, owner) {
    const client = new zero.Zero({
      cacheURL,
      schema,
      mutators,
      storageKey: owner,
      kvStore: 'mem',
      logLevel: 'error',
      // All clients share one thread, so a first sync delays the pings of the others.
      pingTimeoutMs: 60_000,
    })
    const view = client.materialize(queries.all())
    return {
      claim: (id) => client.mutate(mutators.claim({ id, owner })).server,
      countAll: () => view.data.length,
      countClaimed: () => view.data.filter((each) => each.owner !== '').length,
      close: () => client.close(),
    }
  }

  return {
    schema,
    connect,
    findQuery: (name) => zero.mustGetQuery(queries, name),
    findMutator: (name) => zero.mustGetMutator(mutators, name),
  }
}
