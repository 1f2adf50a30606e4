import { useRef, useState } from 'preact/hooks'
import { sizeWords } from '../../core/fleet/format.ts'
import { Ask } from '../ask.tsx'
import { useFleet } from '../fleet-view.ts'
import { useLoaded } from '../poll.ts'
import { authorOf } from './changes.tsx'
import { Copies } from './copies.tsx'
import { CountNotices } from './counts.tsx'
import { useDrafts } from './drafts.ts'
import { Editor } from './editor.tsx'
import { Files } from './files.tsx'
import { History } from './history.tsx'
import { useFields } from './fields.ts'
import { type WatchedEntry, type VersionedEntry, useWatchedEntry } from './watched.ts'
import { visiblePath } from '../json.ts'
import { Failure, Pill } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import { encodePath, type Session } from '../session.ts'
import { dayAndTime, momentMs } from '../time.ts'
import { countsSetBack, restoreVersion, undoVersion } from './restore.tsx'
import { Value } from './value.tsx'
import { type Version, versionsOf } from './versions.ts'
import { PathText } from './controls.tsx'

export interface EntryProps {
  readonly session: Session
  readonly path: string
  readonly close: () => void
}

export function EntryPane({ session, path, close }: EntryProps) {
  const stored = useWatchedEntry(session, path)
  const drafts = useDrafts()
  const [editing, setEditing] = useState(() => drafts.get(path) !== undefined)
  const pane = useRef<HTMLElement>(null)
  const { entry, error, reload } = stored
  const { current, ...history } = useHistory(session, path, stored)
  const members = useFields(session, entry || editing ? path : '', entry?.version)
  const hasPeers = useFleet().peers.length > 0
  return (
    <section class="panel entry" aria-label={`Entry ${path}`} ref={pane}>
      <header>
        <button type="button" class="back" onClick={close} aria-label="Back to the list">
          ←
        </button>
        <h2>
          <PathText path={path} />
        </h2>
        <Live held={stored} />
      </header>
      {error && <Failure error={error} />}
      {(entry === undefined || (editing && !members)) && !error && <p class="quiet">Reading…</p>}
      {entry !== undefined && editing && members && (
        <Editor
          {...{ session, path, entry, current, members, reload }}
          done={() => {
            setEditing(false)
            reload()
            // Returns the focus to the button that began the edit.
            requestAnimationFrame(() => pane.current?.querySelector<HTMLElement>('.edit')?.focus())
          }}
        />
      )}
      {entry !== undefined && !editing && (
        <>
          {entry && members && (
            <CountNotices {...{ session, path, entry }} counts={members.counts} />
          )}
          <Shown {...{ session, path, entry, current, reload }} edit={() => setEditing(true)} />
          {hasPeers && <Copies {...{ session, path, entry }} />}
          <History path={path} {...history} />
        </>
      )}
    </section>
  )
}

/** A React hook that loads the version history of the displayed entry. */
function useHistory(
  session: Session,
  path: string,
  { entry, reload }: ReturnType<typeof useWatchedEntry>,
) {
  const [pages, setPages] = useState(1)
  // Reload when a peer returns: it may bring a losing version, which changes only the history.
  const links = useFleet().peers.map(({ state, missing }) => state === 'linked' && !missing)
  const loaded = useLoaded(
    async () => (entry === undefined ? undefined : versionsOf(session, path, pages)),
    [session, path, entry, pages, links.join()],
  )
  const newest = loaded.value?.versions[0]
  const isShown = entry ? newest?.version === entry.version : newest?.data === null
  return {
    loaded,
    current: isShown ? newest : undefined,
    loadOlder: () => setPages(pages + 1),
    undo: (version: string) => undoVersion(session, path, version).then(reload),
    counts: (version: string) => countsSetBack(session, path, version),
    restore: (version: string) =>
      restoreVersion(session, path, version, entry?.version).finally(reload),
  }
}

function Live({ held: { entry, error, isBehindLeader, ...held } }: { held: WatchedEntry }) {
  const live = held.live && error === undefined
  const isCutOff = useFleet().cutOffFrom.length > 0
  if (entry === undefined) return null
  if (live && isCutOff) return <Pill tone="warn">disconnected</Pill>
  if (live && isBehindLeader) return <Pill tone="warn">not in sync</Pill>
  return live ? (
    <Pill tone="good">live</Pill>
  ) : (
    <span title="Changes do not arrive now: this is what was last read.">
      <Pill tone="warn">not live</Pill>
    </span>
  )
}

interface ShownProps {
  readonly session: Session
  readonly path: string
  readonly entry: VersionedEntry | null
  readonly current: Version | undefined
  readonly reload: () => void
  readonly edit: () => void
}

function Shown({ session, path, entry, current, reload, edit }: ShownProps) {
  const permissions = usePermissions()
  const mayWrite = permissions.may('write', path)
  if (entry === null) {
    return (
      <>
        <p class="quiet">Nothing is stored here.</p>
        {mayWrite && (
          <div class="actions">
            <button type="button" class="edit" onClick={edit}>
              Write
            </button>
          </div>
        )}
      </>
    )
  }
  const { data, version } = entry
  return (
    <>
      <Byline {...{ entry, current }} />
      <Files {...{ session, path, data }} />
      <Value key={path} data={data} label={`Value of ${path}`} />
      <div class="actions">
        {mayWrite && (
          <button type="button" class="primary edit" onClick={edit}>
            Edit
          </button>
        )}
        {permissions.may('delete', path) && (
          <Ask
            title="Delete…"
            question={`Delete ${visiblePath(path)}?`}
            yes="Delete"
            no="Keep"
            act={() => remove(session, path, version).finally(reload)}
          />
        )}
      </div>
    </>
  )
}

/** Shows the author and time of an entry, and expands to its exact times and version. */
function Byline({ entry, current }: { entry: VersionedEntry; current: Version | undefined }) {
  const [createdMs, updatedMs] = [
    Number(entry.created / 1_000_000n),
    Number(entry.updated / 1_000_000n),
  ]
  return (
    <details class="byline">
      <summary>
        {updatedMs === 0 ? 'Created' : 'Changed'}
        {current && (
          <>
            {' '}
            by <strong>{authorOf(current)}</strong>
          </>
        )}
        , {dayAndTime(updatedMs || createdMs)}
      </summary>
      <p class="times">
        <span>created {momentMs(createdMs)}</span>
        {updatedMs > 0 && <span>updated {momentMs(updatedMs)}</span>}
        <span>{sizeWords(new Blob([entry.data]).size)}</span>
        <span>
          version <code>{entry.version}</code>
        </span>
      </p>
    </details>
  )
}

/**
 * Deletes the entry only if it still has this version.
 * @throws RequestError
 */
async function remove(session: Session, path: string, version: string): Promise<void> {
  const headers = { 'if-match': `"${version}"` }
  await session.request(encodePath(path), { method: 'DELETE', headers })
}
