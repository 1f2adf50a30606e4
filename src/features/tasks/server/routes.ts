import type { FastifyInstance, FastifyRequest } from 'fastify'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { assertKey, isGlob } from '../../../core/path.ts'
import type { Principal } from '../../../server/access/access.ts'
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
import { TASK_STATES, type TaskSurvey } from '../operator-api.ts'

/** The number of retries that share a commit. */
const RETRIES_AT_ONCE = 500

const MAX_PAGE_ROWS = 100

const OVERTAKEN = ['SKERRY_NOT_FOUND', 'SKERRY_PRECONDITION_FAILED']

export const operations: Record<string, Operation> = {
  'GET /_skerry/tasks': {
    summary:
      'Counts the scheduled tasks of each glob by their state, with examples of those that fail and that the caller may read, as `{"tasks":[…]}`.',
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
      'Takes `{"retry":"mails/*"}`, and makes the failed tasks of that glob due, or any one task by its path, with `version` only if it still has that one. Answers `{"retried":2}`.',
    answers: { 200: ref('Any') },
    errors: [408, 413, 415],
    body: JSON_BODY,
  },
}

/** Like all routes of a feature that name no permission, these need `admin`. */
export function taskRoutes(app: FastifyInstance, state: State, scheduler: Scheduler): void {
  const { parts } = state
  readBodiesAsJson(app)
  const survey = async (principal: Principal) =>
    (await scheduler.survey()).map((each) => omitUnreadable(each, principal))
  app.get('/_skerry/tasks', async ({ principal }) => ({ tasks: await survey(principal) }))
  app.get('/_skerry/tasks/list', async (request) => {
    const page = await scheduler.list(parseSearch(request, state))
    return { tasks: await survey(request.principal), ...page }
  })
  app.post<{ Body: Buffer | undefined }>('/_skerry/tasks', async (request) => {
    const { retry, version } = bodyFields(request.body, ['retry', 'version'])
    if (typeof retry !== 'string') throw skerryError('REQUEST_INVALID', "send 'retry' as text")
    assertKey(retry)
    if (version !== undefined && (typeof version !== 'string' || isGlob(retry)))
      throw skerryError('REQUEST_INVALID', "send 'version' as text, and only with a path")
    const options = { by: writerIn(request), ...(version !== undefined && { ifMatch: version }) }
    const paths = await scheduler.listRetriable(retry)
    if (paths === undefined)
      throw skerryError('REQUEST_INVALID', `this node has no scheduled tasks under '${retry}'`)
    let retried = 0
    for (let at = 0; at < paths.length; at += RETRIES_AT_ONCE) {
      const some = paths.slice(at, at + RETRIES_AT_ONCE)
      const done = await Promise.all(some.map((path) => makeDue(parts, path, options)))
      retried += done.filter(Boolean).length
    }
    return { retried, whyWaiting: scheduler.explainWait(retry) }
  })
}

/** A path or an error may quote a task's data, and `admin` does not include `read`. */
function omitUnreadable(survey: TaskSurvey, principal: Principal): TaskSurvey {
  const isReadable = ({ path }: { path: string }) => principal.may('read', path)
  const { troubled, unbooked } = survey
  return {
    ...survey,
    troubled: troubled.filter(isReadable),
    unbooked: unbooked && isReadable(unbooked) ? unbooked : undefined,
  }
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

/** Resolves to false if the task has ended meanwhile, or no longer has the version. */
async function makeDue(
  { functions }: StateParts,
  path: string,
  options: { by: WriteRequest['by']; ifMatch?: string },
): Promise<boolean> {
  const request = { op: 'patch', path, data: '{"dueAt":0}', ...options } as const
  try {
    await commitPlan(functions, () => functions.planner.plan(request), {})
    return true
  } catch (error) {
    if (error instanceof SkerryError && OVERTAKEN.includes(error.code)) return false
    throw error
  }
}
