import { useRef, useState } from 'preact/hooks'
import { visible } from '../json.ts'
import { Failure, focus } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import { encodePath, type RequestError, requestErrorOf, type Session } from '../session.ts'

/** A click this soon after a restore, and this near to its click, may be the second of a slow double click. */
const DOUBLE_CLICK_MS = 2000
const DOUBLE_CLICK_PIXELS = 24

/** The last click that has restored something. The rows then move, and another button comes under the pointer. */
let lastClick: { readonly x: number; readonly y: number; atMs: number } | undefined

function mayBeSecondClick({ clientX, clientY, detail }: MouseEvent): boolean {
  // A click by the keyboard has no place.
  if (lastClick === undefined || detail === 0) return false
  const isNear = Math.hypot(clientX - lastClick.x, clientY - lastClick.y) < DOUBLE_CLICK_PIXELS
  return isNear && Date.now() - lastClick.atMs < DOUBLE_CLICK_MS
}

export interface RestoreProps {
  readonly path: string
  /** The name of the button for screen readers. */
  readonly label: string
  readonly title?: 'Restore' | 'Undo'
  readonly restore: () => Promise<void>
  /** Finds the counters that the restore would set back. If there are any, the user is asked first. */
  readonly counts?: () => Promise<readonly string[]>
}

/** A button that brings back an earlier value. It is hidden without the permission to write the path. */
export function Restore({ path, label, title = 'Restore', restore, counts }: RestoreProps) {
  const [error, setError] = useState<RequestError>()
  const [busy, setBusy] = useState(false)
  const [asked, setAsked] = useState<{ question: string; yes: string }>()
  const button = useRef<HTMLButtonElement>(null)
  if (!usePermissions().may('write', path)) return null
  const close = (): void => {
    setAsked(undefined)
    button.current?.focus()
  }
  const run = (step: () => Promise<void>): void => {
    if (busy) return
    setError(undefined)
    close()
    setBusy(true)
    step()
      .catch((thrown: unknown) => setError(requestErrorOf(thrown)))
      .finally(() => setBusy(false))
  }
  const restoreBy = async ({ clientX, clientY }: MouseEvent): Promise<void> => {
    const click = { x: clientX, y: clientY, atMs: Date.now() }
    lastClick = click
    await restore()
    click.atMs = Date.now()
  }
  const askOrRestore = async (click: MouseEvent): Promise<void> => {
    const isSecond = mayBeSecondClick(click)
    const found = (await counts?.()) ?? []
    if (found.length > 0) setAsked({ question: describeSetBack(found), yes: 'Set back' })
    else if (isSecond) setAsked({ question: `${title} this one too?`, yes: `${title} it` })
    else await restoreBy(click)
  }
  return (
    <>
      <button
        type="button"
        class={title === 'Undo' ? 'restore undo' : 'restore'}
        aria-label={label}
        ref={button}
        // A disabled button would lose the focus.
        aria-disabled={busy}
        onClick={(click) => run(() => askOrRestore(click))}
      >
        {title}
      </button>
      {asked && (
        <span class="confirm" role="group" aria-label="Confirm">
          {asked.question}{' '}
          <button type="button" class="danger" onClick={(click) => run(() => restoreBy(click))}>
            {asked.yes}
          </button>{' '}
          <button type="button" ref={focus} onClick={close}>
            Leave it
          </button>
        </span>
      )}
      {error && <Failure error={error} />}
    </>
  )
}

function describeSetBack(counters: readonly string[]): string {
  const noun = counters.length === 1 ? 'counter' : 'counters'
  return `This sets back the ${noun} ${visible(counters.join(', '))}, and drops the additions since.`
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
  await revert(session, encodePath(path), { restore: version }, conditionOn(current))
}

/** Undoes the change that made a version. The node refuses if one of its fields has changed again. */
export async function undoVersion(session: Session, path: string, version: string): Promise<void> {
  await revert(session, encodePath(path), { undo: version })
}

/** Asks which counters the restore of a version would set back. */
export async function countsSetBack(
  session: Session,
  path: string,
  version: string,
): Promise<string[]> {
  const answer = await revert(session, `${encodePath(path)}?dryRun=true`, { restore: version })
  return ((await answer.json()) as { counts?: string[] }).counts ?? []
}

function revert(
  session: Session,
  target: string,
  body: object,
  headers: Record<string, string> = {},
) {
  return session.request(`_skerry/history/${target}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  })
}

/** Returns the header for a conditional write: the path must have this version, or be empty if it is undefined. */
export function conditionOn(version: string | undefined): Record<string, string> {
  return version === undefined ? { 'if-none-match': '*' } : { 'if-match': `"${version}"` }
}
