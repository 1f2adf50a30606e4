import { counted } from '../../core/fleet/format.ts'
import type { ListedTask } from '../../features/tasks/operator-api.ts'
import { Ask } from '../ask.tsx'
import { PathText } from '../data/controls.tsx'
import { visible, visiblePath } from '../json.ts'
import { Pill } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import { hashOf } from '../route.ts'
import { dayAndTime } from '../time.ts'
import { STATES } from './states.ts'

const IN_DOUBT =
  'It may have run before a loss. First undo what has returned of its writes, and enter what it did elsewhere, such as charges.'

interface TaskRowProps {
  readonly task: ListedTask
  readonly isRecurring: boolean
  readonly retry: () => Promise<void>
  readonly remove: () => Promise<void>
}

export function TaskRow(props: TaskRowProps) {
  const { path, state, tries, nextAt, setFor, error, failedAt } = props.task
  const { title, tone } = STATES[state]
  return (
    <tr>
      <th scope="row">
        <a href={hashOf({ tab: 'data', open: path })}>
          <PathText path={path} />
        </a>
        {setFor !== undefined && <div class="quiet hint">set for {dayAndTime(setFor)}</div>}
      </th>
      <td>
        <Pill tone={tone}>{title}</Pill>
        {tries > 0 && <div class="quiet hint">{counted(tries, 'try', 'tries')}</div>}
      </td>
      <td>{nextAt !== undefined && state !== 'running' && dayAndTime(nextAt)}</td>
      <td>
        {error !== undefined && (
          <>
            <div>{visible(error)}</div>
            <div class="quiet hint">{dayAndTime(failedAt!)}</div>
          </>
        )}
        {error === undefined && tries > 0 && state !== 'running' && (
          <span class="quiet">Not stored here: see the log of the node that ran it.</span>
        )}
      </td>
      <td>
        <Actions {...props} />
      </td>
    </tr>
  )
}

/** Each action asks first and names its task, since the list moves as tasks run. */
function Actions({ task: { path, state, tries }, isRecurring, retry, remove }: TaskRowProps) {
  const permissions = usePermissions()
  const verb = tries > 0 ? 'Retry' : 'Run'
  const name = visiblePath(path)
  const afterDelete = isRecurring
    ? 'The node sets it again, for its next time.'
    : 'No further try begins.'
  return (
    <div class="actions">
      {state !== 'running' && state !== 'due' && (
        <Ask
          title={`${verb}…`}
          question={`${verb} ${name} now? ${state === 'inDoubt' ? IN_DOUBT : ''}`}
          yes={verb}
          no="Not now"
          act={retry}
        />
      )}
      {permissions.may('delete', path) && (
        <Ask
          title="Delete…"
          question={`Delete ${name}? ${afterDelete}`}
          yes="Delete"
          no="Keep"
          act={remove}
        />
      )}
    </div>
  )
}
