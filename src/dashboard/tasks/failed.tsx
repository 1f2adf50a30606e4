import { counted } from '../../core/fleet/format.ts'
import { usePermissions } from '../permissions.ts'
import type { Status } from '../status.ts'

/** Points to failed tasks at once. They become a finding only after minutes, since most pass at a later try. */
export function FailedTasks({ status: { failedTasks } }: { status: Status }) {
  const maySee = usePermissions().may('admin')
  if (!failedTasks) return null
  return (
    <p class="notice">
      {counted(failedTasks, 'scheduled task has', 'scheduled tasks have')} failed on this node.{' '}
      {maySee && <a href="#tasks">See the tasks</a>}
    </p>
  )
}
