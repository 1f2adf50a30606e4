import { useMemo, useState } from 'preact/hooks'
import { visible } from '../json.ts'
import { dayAndTime } from '../time.ts'
import { authorOf, excerptDifferences } from './changes.tsx'
import type { VersionedEntry } from './watched.ts'
import { type Choice, compare, type Difference, isContested } from './merge.ts'
import type { Version } from './versions.ts'

const MAX_DIFFERENCES = 50

export interface OvertakenProps {
  /** The JSON text when the edit began; undefined if the entry did not exist. */
  readonly before: string | undefined
  readonly entry: VersionedEntry | null
  /** The version that someone else saved while the user was editing. Used to show its author and time. */
  readonly current: Version | undefined
  /** The edited text; undefined while it is not valid JSON. */
  readonly mine: string | undefined
  /** The counters that both sides have reset. */
  readonly resets: readonly (readonly string[])[]
  readonly busy: boolean
  readonly keep: (text: string) => void
  readonly take: () => void
}

/** Shows an edit beside a concurrent change, and lets the user decide. */
export function Overtaken(props: OvertakenProps) {
  const { before, entry, mine, resets, busy, keep, take } = props
  const [choices, setChoices] = useState<ReadonlyMap<string, Choice>>(new Map())
  const choose = (name: string, choice: Choice): void =>
    setChoices(new Map(choices).set(name, choice))
  const found = useMemo(
    () =>
      entry && mine !== undefined
        ? compare(before, entry.data, mine, { choices, resets })
        : undefined,
    [before, entry, mine, choices, resets],
  )
  const { both, differences = [] } = found ?? {}
  // A single difference needs no choice by field: the buttons for theirs and mine cover it.
  const needsChoice = differences.length > 1 && differences.some(isContested)
  return (
    <section class="overtaken" role="alert">
      <h3>{headlineOf(props)}</h3>
      {mine === undefined && <p>Yours is not valid JSON: fix it to compare the two.</p>}
      {needsChoice && <p>Choose a value for each field that you both changed.</p>}
      {found && (
        <Differences {...{ differences, choices }} choose={needsChoice ? choose : undefined} />
      )}
      <div class="actions">
        {(both !== undefined || needsChoice) && (
          <button
            type="button"
            class="primary"
            disabled={busy || both === undefined}
            onClick={() => keep(both!)}
          >
            {needsChoice ? 'Keep the chosen values' : 'Keep both changes'}
          </button>
        )}
        <button type="button" disabled={busy} onClick={take}>
          {entry === null ? 'Leave it deleted' : 'Take theirs'}
        </button>
        {mine !== undefined && (
          <button type="button" disabled={busy} onClick={() => keep(mine)}>
            {entry === null ? 'Write mine again' : 'Keep mine only'}
          </button>
        )}
      </div>
    </section>
  )
}

function headlineOf({ entry, current }: OvertakenProps): string {
  const who = current ? authorOf(current) : 'Somebody else'
  const when = current ? ` at ${dayAndTime(current.atMs)}` : ''
  return `${who} ${entry === null ? 'deleted' : 'changed'} this${when}, while you were editing`
}

interface Choosing {
  readonly choices: ReadonlyMap<string, Choice>
  /** Records the user's choice of "theirs" or "mine" for a conflicting field; undefined if there is no conflict. */
  readonly choose: ((name: string, choice: Choice) => void) | undefined
}

function Differences({
  differences,
  ...choosing
}: Choosing & { differences: readonly Difference[] }) {
  const rest = differences.length - MAX_DIFFERENCES
  return (
    <>
      <table>
        <thead>
          <tr>
            {['Field', 'Before', 'Theirs', 'Mine'].map((head) => (
              <th key={head} scope="col">
                {head}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {differences.slice(0, MAX_DIFFERENCES).map((difference) => (
            <Row key={difference.name} difference={difference} {...choosing} />
          ))}
        </tbody>
      </table>
      {rest > 0 && <p>and {rest} more</p>}
    </>
  )
}

function Row({ difference, choices, choose }: Choosing & { difference: Difference }) {
  const { name, isReset } = difference
  return (
    <tr>
      <th scope="row">
        <code>{name === '' ? 'all of it' : visible(name)}</code>
        {isReset && <div class="hint">you both counted it</div>}
      </th>
      <td data-head="Before">
        <Cell difference={difference} side="before" />
      </td>
      {(['theirs', 'mine'] as const).map((side) => (
        <td key={side} data-head={side === 'mine' ? 'Mine' : 'Theirs'}>
          <label>
            {choose && isContested(difference) && (
              <input
                type="radio"
                name={`keep ${name}`}
                aria-label={`${name}: ${side}`}
                checked={choices.get(name) === side}
                onChange={() => choose(name, side)}
              />
            )}
            <Cell difference={difference} side={side} />
          </label>
        </td>
      ))}
    </tr>
  )
}

function Cell({ difference, side }: { difference: Difference; side: 'before' | Choice }) {
  const { before, theirs, mine, isReset } = difference
  const text = difference[side]
  const all = [before, theirs, mine].filter((one) => one !== undefined)
  const shown = <code>{text === undefined ? 'not there' : excerptDifferences(text, all)}</code>
  const isChanged = side !== 'before' && (isReset ?? text !== before)
  return isChanged ? <b>{shown}</b> : shown
}
