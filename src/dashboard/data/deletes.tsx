import { useState } from 'preact/hooks'
import { counted, countOf } from '../../features/status/format.ts'
import { termsOf } from '../../features/dashboard/search-terms.ts'
import { Ask } from '../ask.tsx'
import { visible, visiblePath } from '../json.ts'
import { Failure } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import { requestErrorOf, type Session } from '../session.ts'
import { dayAndTime } from '../time.ts'
import { Pager, PathLink, Search } from './controls.tsx'
import { type ListProps, useListing } from './listing.ts'
import { Preview, type Previewed } from './preview.tsx'
import { Restore, restoreVersion } from './restore.tsx'

/** Number of deleted entries to fetch per request for a bulk restore. The node allows no more. */
const RESTORE_PAGE_ROWS = 100

/** Number of concurrent restore requests. */
const RESTORES_AT_ONCE = 4

/** The delay before a request to restore a deleted entry is retried after HTTP status 429. */
const BUSY_PAUSE_MS = 1000
const MAX_TRIES = 60

interface Deleted extends Previewed {
  readonly path: string
  readonly deletedMs: number
  /** The author of the delete; empty if unknown. */
  readonly by: string
  /** The id of the deleted entry's earlier version to restore; absent if the entry's history has none. */
  readonly version?: string
}

/** Deletes in quick succession whose paths share the first segment (`group`). */
interface Burst {
  readonly group: string
  readonly fromMs: number
  readonly toMs: number
  readonly count: number
}

/** The answer of `GET /?api=deleted`. */
interface DeletedPage {
  readonly entries: readonly Deleted[]
  readonly bursts: readonly Burst[]
  readonly total: number
  readonly held: number
}

export function Deletes(props: ListProps) {
  const { session, place } = props
  const { value, error, isCurrent, reload } = useListing<DeletedPage>('deleted', props)
  const [outcome, setOutcome] = useState('')
  const { words } = termsOf(place.filter)
  const restore = async ({ path, version }: Deleted): Promise<void> => {
    await restoreVersion(session, path, version!)
    setOutcome(`${visiblePath(path)} is restored.`)
    reload()
  }
  return (
    <section class="panel finder" aria-labelledby="deletes-title">
      <h2 id="deletes-title">Recently deleted</h2>
      <Search place={place} label="Search deleted entries" hint="A name, or any other words" />
      <p class="quiet summary">{value && isCurrent ? summaryOf(value) : '…'}</p>
      {error && <Failure error={error} />}
      <p class="outcome" role="status">
        {outcome}
      </p>
      <Bursts
        bursts={value?.bursts ?? []}
        restore={(burst) => restoreAll(session, burst, setOutcome).finally(reload)}
      />
      <ul class="rows">
        {value?.entries.map((one) => (
          <li key={one.path}>
            <div class="what">
              <PathLink path={one.path} {...{ place, words }} />
              <Preview value={one} words={words} />
            </div>
            <span class="who">
              {[visible(one.by), dayAndTime(one.deletedMs)].filter(Boolean).join(', ')}
            </span>
            {one.version && (
              <Restore path={one.path} label={`Restore ${one.path}`} restore={() => restore(one)} />
            )}
          </li>
        ))}
      </ul>
      <Pager total={value?.total ?? 0} place={place} />
    </section>
  )
}

function summaryOf({ total, held, entries }: DeletedPage): string {
  if (held === 0) return 'Nothing was deleted of late.'
  const all = counted(held, 'deleted entry', 'deleted entries')
  const isKept = entries.every(({ version }) => version !== undefined)
  const hint = isKept ? '' : '. Only those that the option history keeps can be restored.'
  return (total === held ? all : `${countOf(total)} of ${all} found`) + hint
}

function Bursts({
  bursts,
  restore,
}: {
  bursts: readonly Burst[]
  restore: (burst: Burst) => Promise<void>
}) {
  const [busy, setBusy] = useState(false)
  if (!usePermissions().mayAny('write')) return null
  const act = (burst: Burst): Promise<void> => {
    setBusy(true)
    return restore(burst).finally(() => setBusy(false))
  }
  return (
    <div hidden={busy}>
      {bursts.map((burst) => (
        <div class="burst" key={`${burst.group} ${burst.fromMs}`}>
          <span>
            {countOf(burst.count)} entries of <strong>{visiblePath(burst.group)}</strong> were
            deleted together at {dayAndTime(burst.fromMs)}.
          </span>
          <Ask
            title={`Restore all ${countOf(burst.count)}…`}
            question="They return on every node."
            yes="Restore all"
            no="Leave them"
            act={() => act(burst)}
          />
        </div>
      ))}
    </div>
  )
}

/** Restores entries that were deleted together, skipping paths written since. One failure does not stop the rest. */
async function restoreAll(
  session: Session,
  burst: Burst,
  report: (text: string) => void,
): Promise<void> {
  report('Restoring…')
  const all = await entriesOf(session, burst).finally(() => report(''))
  const queue = all.values()
  let restored = 0
  let refusal = ''
  const work = async (): Promise<void> => {
    for (const one of queue) {
      const why = await tryRestore(session, one)
      if (why === undefined) report(`Restoring… ${countOf(++restored)} of ${countOf(all.length)}`)
      else refusal ||= ` The first that failed is ${visiblePath(one.path)}: ${why}`
    }
  }
  await Promise.all(Array.from({ length: RESTORES_AT_ONCE }, work))
  report(`${countOf(restored)} of ${countOf(all.length)} restored.${refusal}`)
}

async function entriesOf(session: Session, { group, fromMs, toMs }: Burst): Promise<Deleted[]> {
  const query = `?api=deleted&group=${encodeURIComponent(group)}&from=${fromMs}&to=${toMs}`
  const all: Deleted[] = []
  for (let page = 1; ; page++) {
    const { entries } = await session.json<DeletedPage>(
      `${query}&limit=${RESTORE_PAGE_ROWS}&page=${page}`,
    )
    all.push(...entries)
    if (entries.length < RESTORE_PAGE_ROWS) return all
  }
}

/** Restores one entry. Returns the reason if that fails. */
async function tryRestore(
  session: Session,
  { path, version }: Deleted,
): Promise<string | undefined> {
  if (version === undefined) return 'no version of it is kept.'
  for (let tries = 1; ; tries++) {
    try {
      await restoreVersion(session, path, version)
      return undefined
    } catch (thrown) {
      const { status, message } = requestErrorOf(thrown)
      if (status !== 429 || tries === MAX_TRIES) return message
      await new Promise((resolve) => setTimeout(resolve, BUSY_PAUSE_MS))
    }
  }
}
