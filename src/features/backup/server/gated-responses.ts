import { pipeline, Readable, Transform } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { GateQueue } from '../../../store/gate-queue.ts'
import type { Gate } from '../../../store/gate.ts'

/** A stream is read this far ahead of the gate. Otherwise each of its chunks would cost a round trip to the bucket. */
const MAX_HELD_BYTES = 1024 * 1024

/** Has each HTTP response wait at the gate, whatever its route and its status, unless the route opts out. */
export function gateResponses(app: FastifyInstance, gate: Gate): void {
  app.addHook('onSend', (request, reply, payload, done) => {
    if (request.routeOptions.config.showsNoData) return done(null, payload)
    // A stream of a known length, such as a file, reads nothing that is committed later.
    const isOpenEnded = payload instanceof Readable && !reply.hasHeader('content-length')
    const gated = isOpenEnded ? gateStream(payload, gate) : payload
    const waiting = gate.wait()
    if (waiting) void waiting.then(() => done(null, gated))
    else done(null, gated)
  })
}

function gateStream(source: Readable, gate: Gate): Readable {
  const queue = new GateQueue(gate)
  const gated = new Transform({
    transform(chunk: Buffer, _encoding, next) {
      if (!queue.isHolding) return next(null, chunk)
      queue.hold(chunk.length, () => this.push(chunk))
      if (queue.bytes < MAX_HELD_BYTES) next()
      else queue.hold(0, next)
    },
    // The end tells that there is no more.
    flush: (end) => queue.hold(0, end),
  })
  // Fastify gets the error of the source from the stream that it sends.
  return pipeline(source, gated, () => undefined)
}
