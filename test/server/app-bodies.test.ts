import type { FastifyInstance } from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { createServer, type ServerOptions } from '../../src/index.ts'
import { OPERATOR, tokenFileWith } from '../features/accounts/scene.ts'
import { containing } from './logbook.ts'

const FORM = 'application/x-www-form-urlencoded'
const OPEN = { config: { open: true } }

/** Starts a node with tokens and the app's routes, and returns a function that posts to it. */
async function nodeWith(addRoutes: (app: FastifyInstance) => unknown, options?: ServerOptions) {
  const node = await createServer({ memory: true, port: 0, tokenFile: tokenFileWith(), ...options })
  onTestFinished(() => node.close())
  await addRoutes(node.app)
  await node.listen()
  return (path: string, type: string, body: string | Uint8Array<ArrayBuffer>, token?: string) =>
    fetch(node.url + path, {
      method: 'POST',
      headers: { 'content-type': type, ...(token && { authorization: `Bearer ${token}` }) },
      body,
    })
}

function addRawRoute(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, body, done) => done(null, body))
  app.post<{ Body: Buffer }>('/_app/raw', OPEN, async ({ body }) => body.toString('hex'))
}

function addFormRoute(app: FastifyInstance): void {
  app.addContentTypeParser(FORM, { parseAs: 'string' }, (_request, body, done) =>
    done(null, Object.fromEntries(new URLSearchParams(body as string))),
  )
  app.post('/_app/form', OPEN, async ({ body }) => body)
}

const PLACES = {
  'in a scope': (add: typeof addRawRoute) => (app: FastifyInstance) =>
    app.register(async (scope) => add(scope)),
  'on the whole app': (add: typeof addRawRoute) => add,
}

test.each(Object.entries(PLACES))('a parser %s gives the exact bytes', async (_, place) => {
  const post = await nodeWith(place(addRawRoute), { bodyLimitBytes: 200_000 })
  const bodies = [
    Buffer.from('\ufeff{ "cents":  1.0 }\r\n'),
    Buffer.from([0xff, 0, 0xe9]),
    Buffer.alloc(200_000, 7),
  ]
  for (const type of ['application/json; charset=utf-8', FORM, 'text/plain'])
    for (const body of bodies)
      expect(await (await post('/_app/raw', type, body)).text()).toBe(body.toString('hex'))
  expect((await post('/_app/raw', FORM, Buffer.alloc(200_001))).status).toBe(413)
  expect((await post('/notes/a', 'application/json', '{}', OPERATOR)).status).toBe(200)
})

test.each(Object.entries(PLACES))('a parser %s reads a form', async (_, place) => {
  const post = await nodeWith(place(addFormRoute))
  const answer = await post('/_app/form', `${FORM}; charset=UTF-8`, 'id=tr_1&name=Zo%C3%AB+B')
  expect(await answer.json()).toEqual({ id: 'tr_1', name: 'Zoë B' })
  // This is how `curl -d` sends JSON.
  expect((await post('/notes/a', FORM, '{}', OPERATOR)).status).toBe(200)
})

test('a route outside the scope still reads JSON, and says what a form lacks', async () => {
  const post = await nodeWith(async (app) => {
    await app.register(async (scope) => addRawRoute(scope))
    app.post('/_app/json', OPEN, async ({ body }) => body)
  })
  expect(await (await post('/_app/json', 'application/json', '{ "a": 1 }')).text()).toBe('{"a":1}')
  const refusal = await post('/_app/json', FORM, 'a=1')
  expect(refusal.status).toBe(415)
  expect(await refusal.json()).toMatchObject({ message: containing('addContentTypeParser') })
})
