import { useMemo } from 'preact/hooks'
import { type Verdict, verdictOf } from '../features/status/verdict.ts'
import { isDenied, RequestError, type Session } from './session.ts'
import type { Status } from './status.ts'
import { shortMoment } from './time.ts'

/** The result of one poll of the node. `status` is undefined if the user may not read it. */
export interface PolledStatus {
  readonly status: Status | undefined
  readonly turn: number
}

/**
 * Returns a function that fetches the node's status. After a 401 or 403, later calls only check liveness, until the
 * user's permissions change.
 */
export function useStatusLoader(
  session: Session,
  mayMonitor: boolean,
): () => Promise<PolledStatus> {
  return useMemo(() => {
    let isRefused = false
    let turn = 0
    return async () => {
      turn++
      if (isRefused) {
        await session.request('healthz')
        return { status: undefined, turn }
      }
      try {
        return { status: await session.json<Status>('_skerry/status'), turn }
      } catch (error) {
        if (!(error instanceof RequestError) || !isDenied(error)) throw error
        isRefused = true
        return { status: undefined, turn }
      }
    }
  }, [session, mayMonitor])
}

export function useVerdict(status: Status | undefined): Verdict | undefined {
  return useMemo(() => status && judge(status), [status])
}

/** Failed tasks are no finding in their first minutes, but the page shows them, so it must not say that all is well. */
function judge(status: Status): Verdict {
  const verdict = verdictOf(status, shortMoment)
  if (!verdict.isWell || !status.failedTasks) return verdict
  const headline =
    status.failedTasks === 1 ? 'A scheduled task is failing' : 'Scheduled tasks are failing'
  return { ...verdict, headline, isWell: false }
}
