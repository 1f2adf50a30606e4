import { useState } from 'preact/hooks'
import { counted, countOf } from '../../core/fleet/format.ts'
import { isGlob } from '../../core/path.ts'
import {
  type ListedTask,
  MAX_LISTED_TASKS,
  nameTasks,
  TASK_STATES,
  type TaskPage,
  type TaskSurvey,
} from '../../features/tasks/operator-api.ts'
import { Ask } from '../ask.tsx'
import { Pager, PathText, Search } from '../data/controls.tsx'
import { useListingAt } from '../data/listing.ts'
import { visible, visiblePath } from '../json.ts'
import { Failure, Panel, Table } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import { go, type Route } from '../route.ts'
import { encodePath } from '../session.ts'
import type { ViewProps } from '../status.ts'
import { send } from '../users/action.tsx'
import { conditionOn } from '../data/restore.tsx'
import { TaskRow } from './row.tsx'
import { STATES } from './states.ts'

const HEADS = ['Task', 'State', 'Next try', 'Last error', 'Actions']

/** The polls of the status between reloads without a write. A task becomes due without one. */
const RELOAD_POLLS = 5

export function Tasks({ session, status, place, tick }: ViewProps & { place: Route }) {
  const search = new URLSearchParams({ state: place.show, filter: place.filter })
  const change = `${status.seq} ${Math.floor(tick / RELOAD_POLLS)}`
  const { value, error, reload } = useListingAt<TaskPage>(`_skerry/tasks/list?${search}`, {
    session,
    place,
    change,
  })
  const [outcome, setOutcome] = useState('')
  const readsAll = usePermissions().may('read')
  const retry = async (pattern: string, version?: string): Promise<void> => {
    const body = { retry: pattern, version }
    const answer = await send<Retried>(session, '_skerry/tasks', body).finally(reload)
    setOutcome(describeRetry(answer))
  }
  const remove = async ({ path, version }: ListedTask): Promise<void> => {
    const request = { method: 'DELETE', headers: conditionOn(version) }
    await session.request(encodePath(path), request).finally(reload)
    setOutcome(`${visiblePath(path)} is deleted.`)
  }
  const { tasks = [], rows = [], total = 0 } = value ?? {}
  const isRecurring = (path: string) => tasks.some(({ pattern }) => pattern === path)
  return (
    <div class="tasks">
      <Panel title="Scheduled tasks">
        {tasks.map((survey) => (
          <Kind key={survey.pattern} survey={survey} retry={retry} />
        ))}
      </Panel>
      <section class="panel finder" aria-label="List of tasks">
        <Search place={place} label="Search tasks" hint="A part of a path" />
        <StatePicks tasks={tasks} place={place} />
        {error && <Failure error={error} />}
        <p class="quiet summary">
          {value ? counted(total, 'task') : '…'}
          {!readsAll && ' that you may read'}
          {total > MAX_LISTED_TASKS &&
            `, of which the first ${countOf(MAX_LISTED_TASKS)} are listed. Search for the others.`}
        </p>
        <p class="outcome" role="status">
          {outcome}
        </p>
        {rows.length > 0 && (
          <Table label="Tasks" heads={HEADS}>
            {rows.map((task) => (
              <TaskRow
                key={task.path}
                task={task}
                isRecurring={isRecurring(task.path)}
                retry={() => retry(task.path, task.version)}
                remove={() => remove(task)}
              />
            ))}
          </Table>
        )}
        <Pager total={Math.min(total, MAX_LISTED_TASKS)} place={place} />
      </section>
    </div>
  )
}

/** The answer of `POST /_skerry/tasks`. */
interface Retried {
  readonly retried: number
  readonly whyWaiting?: string
}

function describeRetry({ retried, whyWaiting }: Retried): string {
  if (retried === 0) return 'Nothing was retried: it is running, or has run or changed meanwhile.'
  if (whyWaiting) return `Made ${nameTasks(retried)} due, but ${whyWaiting}.`
  return `${nameTasks(retried)} will run now.`
}

/** Sums up the tasks of one glob or cron. */
function Kind({ survey, retry }: { survey: TaskSurvey; retry: (glob: string) => Promise<void> }) {
  const { pattern, whyWaiting, unbooked } = survey
  const counts = TASK_STATES.filter((state) => survey[state] > 0).map(
    (state) => `${countOf(survey[state])} ${STATES[state].title}`,
  )
  return (
    <div class="kind">
      <PathText path={pattern} />
      <span class="quiet">
        {counts.join(', ') || 'none'}
        {whyWaiting && `; ${whyWaiting}`}
      </span>
      {isGlob(pattern) && survey.retrying + survey.givenUp > 0 && (
        <Ask
          title="Retry all failed…"
          question="Try each failing and given-up task once more now?"
          yes="Retry all"
          no="Not now"
          act={() => retry(pattern)}
        />
      )}
      {unbooked && (
        <p class="failure">
          {visiblePath(unbooked.path)} was cancelled after its effect had begun, and its outcome is
          not stored: {visible(unbooked.error)}
        </p>
      )}
    </div>
  )
}

function StatePicks({ tasks, place }: { tasks: readonly TaskSurvey[]; place: Route }) {
  const states = TASK_STATES.filter(
    (state) => state === place.show || tasks.some((survey) => survey[state] > 0),
  )
  return (
    <div class="picks" role="group" aria-label="Show">
      {(['', ...states] as const).map((show) => (
        <button
          key={show}
          type="button"
          aria-pressed={show === place.show}
          onClick={() => go({ ...place, show, page: 1 })}
        >
          {show === '' ? 'all' : STATES[show].title}
        </button>
      ))}
    </div>
  )
}
