import { expect, test } from 'vitest'
import { OPERATIONS } from '../../src/core/protocol/requests.ts'
import { runningNode } from '../server/running.ts'
import { WITH_EVENTS } from './node.ts'
import { Requests } from './requests.ts'

/** Ways in whose work grows neither with the request nor with the stored entries. */
const CONSTANT = [
  ...['GET /healthz', 'GET /readyz', 'GET /openapi.json', 'GET /_skerry/dashboard/{file}'],
  ...[
    'POST /_skerry/forget',
    'POST /_skerry/leader',
    'POST /_skerry/refused',
    'POST /_skerry/backup',
    'POST /_skerry/backup/now',
    'GET /_skerry/devices',
    'GET /_skerry/webhooks',
    'POST /_skerry/webhooks',
    'GET /_skerry/withheld',
    'GET /_skerry/worker.js',
  ],
  // Their bodies have small, fixed limits, which test/rules/users.test.ts checks.
  ...['GET /_skerry/password', 'POST /_skerry/password', 'POST /_skerry/invitation'],
  ...['GET /_skerry/people', 'POST /_skerry/people'],
  ...['PATCH /_skerry/people/{id}', 'DELETE /_skerry/people/{id}'],
  ...['POST /_skerry/people/{id}/invite', 'POST /_skerry/people/{id}/unlock'],
  // A consumer has at most 1,000 open dead letters, and a replay sends them singly.
  ...['GET /_skerry/consumers', 'POST /_skerry/consumers', 'GET /_skerry/consumers/dead-letters'],
  ...['ping', 'unwatch'],
]

/** Ways in that do the work of one that is fuzzed, or a small part of it. */
const ALIKE = [
  /^applied$|^(GET|DELETE) \/_skerry\/rollout/,
  /^(GET|DELETE) \/_pivot\/(?!pivot\/\{path\}$)|^DELETE \/_pivot|\/_skerry\/pivot\//,
  /\/_skerry\/events\/(?!batch|repair|\{key\})/,
  /\/_skerry\/cluster(?!\/distribute|\/release)/,
  // These pass an index as a count does. A list holds at most 2,000 rows of a glob, and a retry patches 500 at a time.
  /\/_skerry\/tasks(\/list)?$/,
]

test('the fuzzer knows each route and each operation of a socket', async () => {
  const { url } = await runningNode(WITH_EVENTS)
  const { paths } = (await (await fetch(`${url}/openapi.json`)).json()) as { paths: object }
  const routes = Object.entries(paths).flatMap(([path, methods]: [string, object]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  )
  const fuzzed = Object.keys(new Requests(0).ways)
  const known = [...fuzzed.map((way) => way.split(',')[0]), ...CONSTANT]
  const all = [...routes, ...OPERATIONS].filter((way) => !ALIKE.some((ways) => ways.test(way)))
  expect(new Set(all)).toEqual(new Set(known))
})
