import { counted } from '../../features/status/format.ts'
import { joinFields } from '../../core/json.ts'
import { termsOf } from '../../features/dashboard/search-terms.ts'
import { fieldsOf } from '../json.ts'
import { Failure } from '../parts.tsx'
import type { Session } from '../session.ts'
import { dayAndTime } from '../time.ts'
import type { Side } from './changes.tsx'
import { Pager, PathLink, Search } from './controls.tsx'
import { entryAt } from './watched.ts'
import { type ListProps, useListing } from './listing.ts'
import { Restore } from './restore.tsx'
import { saveChanges, write } from './saving.ts'
import { Sides } from './sides.tsx'

/** The winning or losing version of a write conflict. `stands` is true if that version is still the current value. */
type ConflictSide = Side & { readonly stands?: boolean }

/** A row of `GET /?api=conflicts`. */
interface Conflict {
  readonly atMs: number
  readonly path: string
  readonly winner: ConflictSide
  readonly loser: ConflictSide
  /** The id of the entry's current version. A restore succeeds only if the entry still has it. */
  readonly current?: string
  /** True if only some JSON fields were in conflict. Winner and loser then show only those fields. */
  readonly partial: boolean
  readonly restorable: boolean
  /** The counters that a restore would set back. */
  readonly counts?: readonly string[]
}

/** Lists the conflicts between concurrent writes, each with the winning and the overruled value. */
export function Conflicts(props: ListProps) {
  const { session, place } = props
  const { value, error, reload } = useListing<{ conflicts: Conflict[]; total: number }>(
    'conflicts',
    props,
  )
  const { words } = termsOf(place.filter)
  return (
    <section class="panel finder" aria-labelledby="conflicts-title">
      <h2 id="conflicts-title">Conflicts</h2>
      <Search place={place} label="Search conflicts" hint="A path, or any other words" />
      <p class="quiet summary">
        {value && `${counted(value.total, 'conflict')} on this node. `}
        Of two writes that were made apart, on nodes or devices, the later one wins.
      </p>
      {error && <Failure error={error} />}
      <ul class="rows">
        {value?.conflicts.map(({ atMs, path, winner, loser, restorable, counts = [] }, at) => (
          <li key={`${atMs} ${path} ${loser.atMs} ${loser.text}`}>
            <PathLink {...{ path, place, words }} />
            <span class="who">
              {loser.stands ? 'restored; ' : winner.stands === false && 'changed since; '}
              found at {dayAndTime(atMs)}
            </span>
            {restorable && !loser.stands && (
              <Restore
                path={path}
                label={`Restore the overruled value of ${path}`}
                counts={() => Promise.resolve(counts)}
                restore={() => restore(session, value.conflicts[at]!).then(reload)}
              />
            )}
            <Sides sides={[winner, loser]} />
          </li>
        ))}
      </ul>
      <Pager total={value?.total ?? 0} place={place} />
    </section>
  )
}

/** Restores the value that lost a conflict, unless the entry has changed since. Keeps non-conflicting fields. */
async function restore(
  session: Session,
  { path, winner, loser, current, partial }: Conflict,
): Promise<unknown> {
  if (!partial) return write(session, path, loser.text!, current)
  const { data = '{}' } = (await entryAt(session, path)) ?? {}
  const fields = fieldsOf(data.startsWith('{') ? data : '{}')
  for (const name of fieldsOf(winner.text!).keys()) fields.delete(name)
  const text = joinFields(new Map([...fields, ...fieldsOf(loser.text!)]))
  return saveChanges(session, path, text, { data, version: current! })
}
