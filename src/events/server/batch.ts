import type { FastifyInstance } from 'fastify'
import { messageOf, skerryError, SkerryError } from '../../core/errors.ts'
import { machineEnv } from '../../server/machine/env.ts'
import { BATCH_CHARACTERS_MAX } from '../put/batch.ts'
import type { PutResult } from '../put/write.ts'
import type { Coordinator } from '../coordinator.ts'
import type { KeyGenerator } from '../log/key.ts'
import { type CommitLevel, isCommitLevel } from '../placement/commit.ts'
import { type BatchEvent, readBatch } from './bodies.ts'
import { keyGeneratorFor, PUBLISHERS, redactedError } from './publishers.ts'

/** The most events of a batch whose puts start in one turn of the event loop. */
const EVENTS_IN_TURN = 1000

export interface BatchOptions {
  readonly coordinator: Coordinator
  readonly generateKey: KeyGenerator
}

/**
 * Adds `POST /batch?level=`, which stores several events. The body is a JSON array or NDJSON of `{"event":…}`. An
 * optional `"key"` per event makes retries safe. The response lists the events' keys and the positions of failed
 * events, and marks those that no retry can store.
 */
export function batchRoute(app: FastifyInstance, options: BatchOptions): void {
  const { coordinator } = options
  const bodyLimit = BATCH_CHARACTERS_MAX
  app.post<{ Querystring: { level?: string }; Body: string }>(
    '/batch',
    { bodyLimit, config: { access: PUBLISHERS } },
    async (request, reply) => {
      const { level } = request.query
      if (level !== undefined && !isCommitLevel(level)) {
        throw skerryError('EVENTS_LEVEL_INVALID', level)
      }
      const generateKey = keyGeneratorFor(request, options.generateKey)
      const events = readBatch(request.body ?? '', generateKey)
      const results = await putInTurns(coordinator, events, level)
      const keys = events.map(({ key }) => key)
      const failed = events.flatMap(({ line }, index) => {
        const result = results[index]!
        if (result.status === 'fulfilled') return []
        const reason = redactedError(request, keys[index]!, result.reason)
        const code = reason instanceof SkerryError ? reason.code : 'INTERNAL'
        const key = keys[index]!
        const lasting = isPermanent(code, key, options.generateKey) && { permanent: true }
        return { index, line, key, code, message: messageOf(reason), ...lasting }
      })
      if (failed.length === 0) return reply.code(201).send({ keys })
      const { code, message, status } = skerryError(
        'EVENTS_BATCH_FAILED',
        failed.length,
        keys.length,
        failed.filter(({ permanent }) => permanent).length,
      )
      return reply.code(status).send({ code, message, keys, failed })
    },
  )
}

/** True if no repeat of a failed put can succeed. A key from the future is accepted once its interval opens. */
function isPermanent(code: string, key: string, generateKey: KeyGenerator): boolean {
  if (code === 'SKERRY_EVENTS_KEY_OUT_OF_WINDOW') return key < generateKey()
  return /^SKERRY_EVENTS_(EXPIRED|CONFLICT|KEY_INVALID)$/.test(code)
}

/** Starts the puts of a batch in parts, and lets other requests in between. */
async function putInTurns(
  coordinator: Coordinator,
  events: readonly BatchEvent[],
  level: CommitLevel | undefined,
): Promise<PromiseSettledResult<PutResult>[]> {
  const parts: Promise<PromiseSettledResult<PutResult>[]>[] = []
  for (let at = 0; at < events.length; at += EVENTS_IN_TURN) {
    if (at > 0) await machineEnv.nextSlice?.(false)
    const some = events.slice(at, at + EVENTS_IN_TURN)
    const part = coordinator.putTexts(some, level)
    // A closed coordinator rejects. That error is thrown below, once all parts have started.
    part.catch(() => undefined)
    parts.push(part)
  }
  return (await Promise.all(parts)).flat()
}
