import { createServer } from 'node:http'
import process from 'node:process'
import { json } from 'node:stream/consumers'
import { URL } from 'node:url'
import { importBeside, loadApp } from './zero-app.js'

const [program, databaseUrl, port] = process.argv.slice(2)
const { schema, findQuery, findMutator } = await loadApp(program)
const server = await importBeside(program, '@rocicorp/zero/server')
const { zeroNodePg } = await importBeside(program, '@rocicorp/zero/server/adapters/pg')
const dbProvider = zeroNodePg(schema, databaseUrl)

const routes = {
  '/query': (request) =>
    server.handleQueryRequest({
      ...request,
      schema,
      handler: (name, args) => findQuery(name).fn({ args }),
    }),
  '/mutate': (request) =>
    server.handleMutateRequest({
      ...request,
      dbProvider,
      handler: (transact) => transact((tx, name, args) => findMutator(name).fn({ tx, args })),
    }),
}

createServer(async (request, response) => {
  const { pathname, searchParams: query } = new URL(request.url, 'http://127.0.0.1')
  const body = await json(request)
  const answer = await routes[pathname]({ query, body, userID: null, logLevel: 'error' })
  response.setHeader('content-type', 'application/json').end(JSON.stringify(answer))
}).listen(Number(port), '127.0.0.1')
