import type { FastifyInstance } from 'fastify'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { assertKey } from '../../../core/path.ts'
import { writerIn } from '../../../server/access/policy.ts'
import { JSON_BODY, type Operation, ref } from '../../../server/operation.ts'
import { bodyFields } from '../../../server/operator/body.ts'
import { readBodiesAsJson } from '../../../server/rest/body.ts'
import { commitPlan } from '../../../state/writes/commit.ts'
import type { StateParts } from '../../../state/parts.ts'
import type { WriteRequest } from '../../../state/writes/writing.ts'
import type { Scheduler } from '../scheduler.ts'

/** The number of retries that share a commit. */
const RETRIES_AT_ONCE = 500

export const operations: Record<string, Operation> = {
  'GET /_skerry/tasks': {
    summary:
      'Counts the scheduled tasks of each glob by their state, with examples of those that fail, as `{"tasks":[…]}`.',
    answers: { 200: ref('Any') },
  },
  'POST /_skerry/tasks': {
    summary:
      'Takes `{"retry":"mails/*"}`, and makes the failed tasks of that glob due, or any one task by its path. Answers `{"retried":2}`.',
    answers: { 200: ref('Any') },
    errors: [408, 413, 415],
    body: JSON_BODY,
  },
}

/** Like all routes of a feature that name no permission, these need `admin`. */
export function taskRoutes(app: FastifyInstance, parts: StateParts, scheduler: Scheduler): void {
  readBodiesAsJson(app)
  app.get('/_skerry/tasks', async () => ({ tasks: await scheduler.survey() }))
  app.post<{ Body: Buffer | undefined }>('/_skerry/tasks', async (request) => {
    const { retry } = bodyFields(request.body, ['retry'])
    if (typeof retry !== 'string') throw skerryError('REQUEST_INVALID', "send 'retry' as text")
    assertKey(retry)
    const paths = await scheduler.listRetriable(retry)
    if (paths === undefined)
      throw skerryError('REQUEST_INVALID', `this node has no scheduled tasks under '${retry}'`)
    let retried = 0
    for (let at = 0; at < paths.length; at += RETRIES_AT_ONCE) {
      const some = paths.slice(at, at + RETRIES_AT_ONCE)
      const done = await Promise.all(some.map((path) => makeDue(parts, path, writerIn(request))))
      retried += done.filter(Boolean).length
    }
    return { retried, whyWaiting: scheduler.explainWait(retry) }
  })
}

/** Resolves to false if the task has ended meanwhile. */
async function makeDue(
  { functions }: StateParts,
  path: string,
  by: WriteRequest['by'],
): Promise<boolean> {
  const request = { op: 'patch', path, data: '{"dueAt":0}', by } as const
  try {
    await commitPlan(functions, () => functions.planner.plan(request), {})
    return true
  } catch (error) {
    if (error instanceof SkerryError && error.code === 'SKERRY_NOT_FOUND') return false
    throw error
  }
}
