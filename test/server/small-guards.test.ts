import { PassThrough } from 'node:stream'
import Fastify from 'fastify'
import { expect, test } from 'vitest'
import { acceptsDeflate, writeDeflated } from '../../src/server/sockets/deflate.ts'
import { Payload } from '../../src/server/sockets/fragments.ts'
import { checkSignedBodies, ClusterPrincipal } from '../../src/server/trust/signed.ts'

test('a request whose signed body was removed is refused', async () => {
  const app = Fastify()
  app.addHook('onRequest', (request, _reply, done) => {
    Object.assign(request, { principal: new ClusterPrincipal('of a body') })
    done()
  })
  checkSignedBodies(app)
  expect((await app.get('/', () => 'done').inject('/')).body).toContain(
    'not the one that was signed',
  )
})

test('frames are not deflated for a client that limits the window, and a short one has a short head', () => {
  const headers = { 'sec-websocket-extensions': 'permessage-deflate; server_max_window_bits=10' }
  expect(acceptsDeflate('always', { headers } as never)).toBe(false)
  const stream = new PassThrough()
  writeDeflated(stream, new Payload('a'.repeat(1024)), {
    prefix: '',
    binary: false,
    isFirst: true,
    isLast: true,
  })
  const bytes = stream.read(stream.readableLength) as Buffer
  expect([bytes[0], bytes[1]]).toEqual([0xc1, bytes.length - 2])
})
