import { useMemo, useState } from 'preact/hooks'
import { cut, visible } from '../json.ts'
import { dayAndTime } from '../time.ts'
import { compare } from './merge.ts'
import { shortIds } from '../ids.ts'

/** The number of changed JSON fields shown until the user clicks "more". */
const FIRST_CHANGES = 6
const MAX_CHANGES = 500

const VALUE_CHARACTERS = 80

/** Characters of common prefix shown before the first difference of two long values. */
const CONTEXT_CHARACTERS = 16

export interface Written {
  readonly atMs: number
  /** The id of the node or offline client that made the write. Empty if a legacy Go server made it. */
  readonly origin: string
  /** The name of the principal that made the write. */
  readonly by?: string | undefined
  /** The node that received the write from an offline client. */
  readonly via?: string | undefined
}

export interface Side extends Written {
  /** The value as JSON; null for a delete, absent if the node does not send it. */
  readonly text?: string | null
}

/** Formats the author of a write, such as `ada on shop3` or `shop3`. */
export function authorOf({ origin, by, via }: Written): string {
  const id = via ?? (origin || 'a pivot peer')
  const node = shortIds(id) === id ? id : `node ${shortIds(id)}`
  const user = by ?? (via && 'a client')
  return user ? `${visible(user)} on ${node}` : node
}

export function signatureOf(written: Written): string {
  return `${authorOf(written)}, ${dayAndTime(written.atMs)}`
}

/** Lists the fields that differ between two JSON texts. Long values are cut to show the first difference. */
export function changesOf(before: string | undefined, after: string | undefined) {
  const empty = (other = '') => (other.trimStart().startsWith('{') ? '{}' : undefined)
  const [old, fresh] = [before ?? empty(after), after ?? empty(before)]
  const differences =
    old === undefined || fresh === undefined
      ? [{ name: '', theirs: old, mine: fresh }]
      : compare(old, old, fresh).differences
  return differences.map(({ name, theirs = '', mine = '' }) => ({
    name: visible(name),
    before: excerptDifferences(theirs, [mine]),
    after: excerptDifferences(mine, [theirs]),
  }))
}

/** Cuts a long text to the places where it first differs from each of the others. */
export function excerptDifferences(text: string, others: readonly string[]): string {
  if ([text, ...others].every(({ length }) => length <= VALUE_CHARACTERS)) return visible(text)
  const places = others.filter((other) => other !== text).map((other) => countEqual(text, other))
  const starts: number[] = []
  for (const place of places.sort((a, b) => a - b)) {
    const shownUpTo = (starts.at(-1) ?? -Infinity) + VALUE_CHARACTERS - CONTEXT_CHARACTERS
    if (place > shownUpTo) starts.push(Math.max(0, place - CONTEXT_CHARACTERS))
  }
  const excerpt = (start: number) =>
    (start > 0 ? '…' : '') + cut(text.slice(start), VALUE_CHARACTERS)
  return starts.map(excerpt).join('').replace('……', ' … ') || excerpt(0)
}

/** Counts the characters with which two different texts both begin. */
function countEqual(text: string, other: string): number {
  let equal = 0
  while (text[equal] === other[equal]) equal++
  return equal
}

/** Shows each field that differs between two JSON texts, such as `price 8.12 → 5.25`. */
export function Changes({ before, after }: { before: string; after: string }) {
  const changes = useMemo(() => changesOf(before, after), [before, after])
  const [most, setMost] = useState(FIRST_CHANGES)
  if (changes.length === 0) return <span class="quiet">the same value</span>
  return (
    <span class="members">
      {changes.slice(0, most).map((change) => (
        <span key={change.name}>
          <span class="quiet">{change.name} </span>
          {change.before !== '' && <del>{change.before}</del>}
          {change.before === '' ? 'added: ' : change.after === '' ? ' removed' : ' → '}
          {change.after !== '' && <ins>{change.after}</ins>}{' '}
        </span>
      ))}
      {changes.length > most && (
        <button
          type="button"
          class="plain link"
          disabled={most === MAX_CHANGES}
          onClick={() => setMost(MAX_CHANGES)}
        >
          {changes.length - most} more
        </button>
      )}
    </span>
  )
}
