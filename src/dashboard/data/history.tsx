import { useState } from 'preact/hooks'
import { Failure, Pill } from '../parts.tsx'
import type { Loaded } from '../poll.ts'
import { momentMs } from '../time.ts'
import { Changes, signatureOf } from './changes.tsx'
import { Preview } from './preview.tsx'
import { textEditOf } from './text-edit.ts'
import { Restore } from './restore.tsx'
import { Value } from './value.tsx'
import type { Addition, Version, Versions } from './versions.ts'

/** Characters of a value that are parsed for its preview. */
const PREVIEW_CHARACTERS = 1000

export interface HistoryProps {
  readonly path: string
  readonly loaded: Loaded<Versions | undefined>
  readonly loadOlder: () => void
  readonly undo: (version: string) => Promise<void>
  readonly restore: (version: string) => Promise<void>
  /** Finds the counters that the restore of a version would set back. */
  readonly counts: (version: string) => Promise<readonly string[]>
}

/** Lists the versions of a path, each with its change, author and time. */
export function History({ path, loaded: { value, error }, loadOlder, ...actions }: HistoryProps) {
  const { versions = [], additions = [], hasOlder = false } = value ?? {}
  if (!error && versions.length === 0) return null
  return (
    <section class="history" aria-label="History">
      <h3>History</h3>
      {error && <Failure error={error} />}
      <ol class="rows">
        {versions.map((one, at) => (
          <Line
            key={`${one.version} ${one.kind}`}
            base={baseOf(one, versions.slice(at + 1))}
            {...{ one, path, ...actions }}
          />
        ))}
      </ol>
      {versions.length === 1 && !versions[0]!.isFirst && (
        <p class="quiet hint">
          Earlier versions are kept only with the option <code>history</code>, and shown only with
          the permission <code>write</code> or <code>history</code>.
        </p>
      )}
      {hasOlder && (
        <button type="button" onClick={loadOlder}>
          Older
        </button>
      )}
      {additions.length > 0 && <Additions additions={additions} />}
    </section>
  )
}

function Additions({ additions }: { readonly additions: readonly Addition[] }) {
  return (
    <>
      <h3>Latest additions</h3>
      <ul class="rows" aria-label="Latest additions">
        {additions.map((one, at) => (
          <li key={at}>
            <div class="what">
              {one.name} <code>{one.amount.startsWith('-') ? one.amount : `+${one.amount}`}</code>
            </div>
            <span class="who">{signatureOf(one)}</span>
          </li>
        ))}
      </ul>
    </>
  )
}

/**
 * Finds the earlier version that a write was based on. Skips versions that lost a conflict, unless both lost on the
 * same node: other writers never saw them.
 */
function baseOf({ origin, kind }: Version, older: readonly Version[]): Version | undefined {
  return older.find(
    (one) => one.kind !== 'overruled' || (kind === 'overruled' && one.origin === origin),
  )
}

/** Formats the authors and times of a version. A merged version may combine changes by several authors. */
function signaturesOf(one: Version, base: Version | undefined): string {
  const fresh = [...one.fieldChanges].filter(([change]) => base?.fieldChanges.has(change) === false)
  return (
    [...new Set(fresh.map(([, written]) => signatureOf(written)))].join('; ') || signatureOf(one)
  )
}

/** True if a version's change can be undone. Additions to counters and overruled writes can't. */
function canUndo(one: Version, base: Version | undefined): boolean {
  if (one.kind === 'overruled' || !base?.data || one.data === base.data) return false
  if (one.data === null) return one.kind === 'current'
  const fresh = [...one.fieldChanges].filter(([change]) => !base.fieldChanges.has(change))
  return fresh.length === 0 || fresh.some(([, { isAddition }]) => !isAddition)
}

interface LineProps extends Pick<HistoryProps, 'path' | 'undo' | 'restore' | 'counts'> {
  readonly one: Version
  readonly base: Version | undefined
}

function Line({ one, base, path, undo, restore, counts }: LineProps) {
  const { version, kind, atMs, data, isFirst } = one
  const [open, setOpen] = useState(false)
  return (
    <li>
      <div class="what">
        {kind === 'overruled' && <Pill tone="warn">overruled</Pill>}
        {data === null && <Pill>deleted</Pill>}
        {isFirst && !base?.data && <Pill>created</Pill>}
        {data !== null &&
          (base?.data && textEditOf(data) === undefined ? (
            <Changes before={base.data} after={data} />
          ) : (
            <Preview value={{ text: data.slice(0, PREVIEW_CHARACTERS), characters: data.length }} />
          ))}
      </div>
      <button
        type="button"
        class="plain who"
        title="Show the whole version"
        aria-expanded={open}
        onClick={() => setOpen(!open)}
      >
        {signaturesOf(one, base)}
      </button>
      {canUndo(one, base) && (
        <Restore path={path} label="Undo this change" title="Undo" restore={() => undo(version)} />
      )}
      {kind === 'current' && <span class="restore quiet">current</span>}
      {kind !== 'current' && data !== null && (
        <Restore
          path={path}
          label="Restore"
          restore={() => restore(version)}
          counts={() => counts(version)}
        />
      )}
      {open && (
        <div class="whole">
          <p class="times">
            <span>{momentMs(atMs)}</span>
            <span>
              version <code>{version}</code>
            </span>
          </p>
          {data !== null && <Value data={data} label={`Version ${version}`} />}
        </div>
      )}
    </li>
  )
}
