import type { FastifyInstance, FastifyRequest } from 'fastify'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { assertKey } from '../../../core/path.ts'
import { writerIn } from '../../../server/access/policy.ts'
import { targetQuery } from '../../../server/http/address.ts'
import { numberIn } from '../../../server/http/page-number.ts'
import { JSON_BODY, type Operation, ref } from '../../../server/operation.ts'
import { bodyFields } from '../../../server/operator/body.ts'
import { readBodiesAsJson } from '../../../server/rest/body.ts'
import { commitPlan } from '../../../state/writes/commit.ts'
import type { StateParts } from '../../../state/parts.ts'
import type { State } from '../../../state/state.ts'
import type { WriteRequest } from '../../../state/writes/writing.ts'
import type { TaskSearch } from '../listing.ts'
import type { Scheduler } from '../scheduler.ts'
import { TASK_STATES } from '../operator-api.ts'

/** The number of retries that share a commit. */
const RETRIES_AT_ONCE = 500

const MAX_PAGE_ROWS = 100

export const operations: Record<string, Operation> = {
  'GET /_skerry/tasks': {
    summary:
      'Counts the scheduled tasks of each glob by their state, with examples of those that fail, as `{"tasks":[…]}`.',
    answers: { 200: ref('Any') },
  },
  'GET /_skerry/tasks/list': {
    summary:
      'Lists the scheduled tasks that the caller may read, with their times and last errors, as `{"rows":[…],"total":2}`.',
    answers: { 200: ref('Any') },
    query: ['state', 'filter', 'page', 'limit'],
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
export function taskRoutes(app: FastifyInstance, state: State, scheduler: Scheduler): void {
  const { parts } = state
  readBodiesAsJson(app)
  app.get('/_skerry/tasks', async () => ({ tasks: await scheduler.survey() }))
  app.get('/_skerry/tasks/list', (request) => scheduler.list(parseSearch(request, state)))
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

/** @throws SKERRY_REQUEST_INVALID, SKERRY_RANGE_INVALID */
function parseSearch({ raw, principal }: FastifyRequest, state: State): TaskSearch {
  const query = targetQuery(raw.url!)
  const wanted = query.get('state') ?? ''
  if (wanted !== '' && !TASK_STATES.some((known) => known === wanted))
    throw skerryError('REQUEST_INVALID', `'state' is one of ${TASK_STATES.join(', ')}`)
  const filter = query.get('filter')?.toLowerCase() ?? ''
  return {
    accepts: (row) =>
      (wanted === '' || row.state === wanted) &&
      row.path.toLowerCase().includes(filter) &&
      principal.may('read', row.path),
    versionOf: (entry) => state.versionOf(entry, principal),
    page: numberIn(query, 'page', 1),
    limit: Math.min(numberIn(query, 'limit', MAX_PAGE_ROWS), MAX_PAGE_ROWS),
  }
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
