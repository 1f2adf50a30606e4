import { type Count, needsAttention } from '../../features/dashboard/count.ts'
import { Ask } from '../ask.tsx'
import { compact, visible } from '../json.ts'
import { Pill } from '../parts.tsx'
import { usePermissions } from '../permissions.ts'
import type { Session } from '../session.ts'
import { fieldAt, withField } from './merge.ts'
import { MERGE_PATCH, patch } from './saving.ts'
import type { VersionedEntry } from './watched.ts'

export function nameOf({ names }: Count): string {
  return visible(names.join('.'))
}

/** Marks a counter that is below 0 or uncertain. */
export function CountMarks({ count, name = '' }: { count: Count; name?: string }) {
  return (
    <>
      {count.isBelowZero && <Pill tone="bad">{name} below 0</Pill>}
      {count.isInDoubt && <Pill tone="warn">{name} uncertain</Pill>}
    </>
  )
}

interface CountNoticesProps {
  readonly session: Session
  readonly path: string
  readonly entry: VersionedEntry
  readonly counts: readonly Count[]
}

/** Says what is wrong with the counters of an entry, and what to do. */
export function CountNotices({ session, path, entry, counts }: CountNoticesProps) {
  const mayWrite = usePermissions().may('write', path)
  return (
    <>
      {counts.filter(needsAttention).map((count) => {
        const value = fieldAt(compact(entry.data), count.names)
        // The editor sends only what differs, so it can't reset a counter to the value that it already has.
        const confirm = async (): Promise<void> => {
          const body = withField('{}', count.names, value)
          await patch(session, path, { type: MERGE_PATCH, body, version: entry.version })
        }
        return (
          <p key={JSON.stringify(count.names)} class="notice count">
            <CountMarks count={count} name={nameOf(count)} />{' '}
            {count.isInDoubt
              ? 'It may lack an addition, or have one twice.'
              : 'More was taken than there was.'}{' '}
            Take stock, and enter what you counted.{' '}
            {count.isInDoubt && mayWrite && value !== undefined && (
              <Ask
                title="It is right…"
                question={`Did you count ${value}?`}
                yes="Yes"
                no="Not now"
                act={confirm}
              />
            )}
          </p>
        )
      })}
    </>
  )
}
