import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import { assertMay } from '../../../server/access/access.ts'
import { connectionOf } from '../../../server/access/client.ts'
import { redactedBatchError } from '../../../server/access/redaction.ts'
import { allowedBatch } from '../../../server/rest/batch.ts'
import { bodyText, JSON_TYPE } from '../../../server/rest/body.ts'
import type { State } from '../../../state/state.ts'
import type { Validation } from '../comparison.ts'

/** Adds `POST /_skerry/validate`, which refuses a batch as its write would, and writes nothing. */
export function validateRoute(app: FastifyInstance, state: State): void {
  app.post('/_skerry/validate', { config: { access: 'within' } }, (request, reply) =>
    app.capacity.scan(reply, async () => {
      const { principal, body } = request
      const writes = allowedBatch(bodyText(body as Buffer | undefined), principal)
      if (writes.some(({ op }) => op === 'delete'))
        throw skerryError('BATCH_INVALID', "a delete can't be validated")
      // A permission with conditions would let its holder probe them without leaving a write.
      for (const { path } of writes) assertMay(principal, 'write', path)
      const tried = await state.tryAll(writes, connectionOf(request)).catch((error: unknown) => {
        throw redactedBatchError(principal, writes, error)
      })
      const { rules, uniqueness } = state.parts
      const answer = tried.map(({ before, data }, item): Validation => {
        const { path } = writes[item]!
        const isShown = principal.may('read', path) && rules.reader(path) === undefined
        const valuesIn = (text?: string | null) =>
          text && isShown ? (uniqueness?.valuesIn(path, text) ?? []) : []
        const [old, fresh] = [valuesIn(before?.data), valuesIn(data)]
        const without = (all: typeof old, others: typeof old) =>
          all.filter((one) => !others.some((other) => other.join() === one.join()))
        return { takes: without(fresh, old), frees: without(old, fresh) }
      })
      const text = JSON.stringify(answer)
      await app.capacity.hold(reply, text.length)
      return reply.type(JSON_TYPE).send(text)
    }),
  )
}
