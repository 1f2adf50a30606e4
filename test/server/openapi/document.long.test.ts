import { Validator } from '@seriousme/openapi-schema-validator'
import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { runningNode } from '../running.ts'

const text = { schema: { type: 'string' } }
const json = (name: string) => ({
  'application/json': { schema: { $ref: `#/components/schemas/${name}` } },
})

test('a route is described with its parameters, body, answers and errors; others are only listed', async () => {
  const node = await createServer({ memory: true })
  onTestFinished(() => node.close())
  node.app.get('/_bare', async () => 1)
  node.use({
    name: 'mine',
    routes: (app) =>
      void app.route({ method: ['POST', 'PUT'], url: '/_mine/:id', handler: async () => 1 }),
    operations: {
      'PUT /_mine/:id': { summary: 'Little.', answers: { 204: null } },
      'POST /_mine/:id': {
        ...{
          summary: 'Much.',
          answers: { 200: ['text/plain', null], 409: 'text/html' },
          errors: [409],
        },
        ...{
          query: ['q'],
          headers: ['H'],
          body: ['application/json'],
          responseHeaders: { R: 'Says.' },
        },
      },
    },
  })
  await node.app.ready()
  const { paths, components, security } = node.routes.document() as Record<
    string,
    Record<string, object>
  >
  const error = { description: 'The answer.', content: json('Error') }
  const errors = Object.fromEntries(
    [400, 401, 403, 429, 431, 500, 503].map((status) => [status, error]),
  )
  const id = { name: 'id', in: 'path', required: true, ...text }
  expect(paths!['/_mine/{id}']).toEqual({
    put: {
      summary: 'Little.',
      parameters: [id],
      responses: { 204: { description: 'Nothing more.' }, ...errors },
    },
    post: {
      summary: 'Much.',
      parameters: [
        id,
        { name: 'q', in: 'query', required: false, ...text },
        { name: 'H', in: 'header', required: false, ...text },
      ],
      requestBody: { content: json('Any') },
      responses: {
        200: {
          ...{
            description: 'The answer.',
            'x-may-be-empty': true,
            content: { 'text/plain': text },
          },
          headers: { R: { description: 'Says.', ...text } },
        },
        409: { ...error, content: { 'text/html': text, ...json('Error') } },
        ...errors,
      },
    },
  })
  expect(paths!['/_bare']).toBeUndefined()
  expect(paths!['/healthz']).not.toHaveProperty('get.parameters')
  expect([security, components!['securitySchemes']]).toEqual([
    [{ bearer: [] }, {}],
    { bearer: { type: 'http', scheme: 'bearer' } },
  ])
  expect(Object.keys(node)).not.toContain('routes')
})

test('the document of a node with all features is valid OpenAPI 3.1', async () => {
  const { url } = await runningNode({ cluster: {}, events: {} })
  const document = (await (await fetch(`${url}/openapi.json`)).json()) as Record<string, unknown>
  const validator = new Validator()
  expect([await validator.validate(document), validator.version]).toEqual([{ valid: true }, '3.1'])
  expect(validator.resolveRefs()).toHaveProperty([
    ...['paths', '/{path}', 'delete', 'responses', '204', 'headers', 'Skerry-Deleted'],
  ])
})

test('a parameter that is given twice is no fault of the node, on any route', async () => {
  const node = await runningNode({ cluster: {}, events: {} })
  const faults: string[] = []
  for (const [route, { query = [] }] of Object.entries(node.routes.operations)) {
    const [method, pattern] = route.split(' ') as [string, string]
    const path = pattern.replace('*', 'a/*').replace(/:\w+/, 'a')
    for (const name of query) {
      const body = method === 'GET' ? undefined : '{}'
      const answer = await fetch(`${node.url}${path}?${name}=1&${name}=2`, { method, body })
      await answer.body?.cancel()
      if (answer.status === 500) faults.push(`${route}?${name}`)
    }
  }
  expect(faults).toEqual([])
})
