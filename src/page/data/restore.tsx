import { useState } from 'preact/hooks'
import { Failure } from '../parts.tsx'
import { useRights } from '../rights.ts'
import { encodePath, type RequestError, requestErrorOf, type Session } from '../session.ts'

export interface RestoreProps {
  readonly path: string
  /** The name of the button for screen readers. */
  readonly label: string
  readonly restore: () => Promise<void>
}

/** A button that restores an earlier value. It is hidden without the right to write the path. */
export function Restore({ path, label, restore }: RestoreProps) {
  const [error, setError] = useState<RequestError>()
  const [busy, setBusy] = useState(false)
  if (!useRights().may('write', path)) return null
  const click = (): void => {
    setError(undefined)
    setBusy(true)
    restore()
      .catch((thrown: unknown) => setError(requestErrorOf(thrown)))
      .finally(() => setBusy(false))
  }
  return (
    <>
      <button type="button" class="restore" aria-label={label} disabled={busy} onClick={click}>
        Restore
      </button>
      {error && <Failure error={error} />}
    </>
  )
}

/**
 * Restores a version from the history.
 * @param current the version that the path must still have; undefined if it must be empty
 * @throws RequestError
 */
export async function restoreVersion(
  session: Session,
  path: string,
  version: string,
  current?: string,
): Promise<void> {
  await session.request(`_skerry/history/${encodePath(path)}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...conditionOn(current) },
    body: JSON.stringify({ restore: version }),
  })
}

/** Returns the header for a conditional write: the path must have this version, or be empty if it is undefined. */
export function conditionOn(version: string | undefined): Record<string, string> {
  return version === undefined ? { 'if-none-match': '*' } : { 'if-match': `"${version}"` }
}
