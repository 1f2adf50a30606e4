import { useMemo, useState } from 'preact/hooks'
import { sizeWords } from '../../core/fleet/format.ts'
import { indented } from '../json.ts'
import { textEditOf } from './text-edit.ts'

/** The length to which a value is cut until the user asks for all of it. */
const SHOWN_CHARACTERS = 20_000

/** Shows a JSON value as indented plain text. */
export function Value({ data, label }: { data: string; label: string }) {
  const [all, setAll] = useState(false)
  const { text, whole } = useMemo(
    () => indented(data, all ? Infinity : SHOWN_CHARACTERS),
    [data, all],
  )
  const edit = textEditOf(data)
  return (
    <div class="value">
      {edit && (
        <p class="quiet">This is a {edit}. Changing or deleting it can damage its Yjs document.</p>
      )}
      <pre tabIndex={0} aria-label={label}>
        {text}
        {!whole && '…'}
      </pre>
      {!whole && (
        <button type="button" onClick={() => setAll(true)}>
          Show all {sizeWords(data.length)}
        </button>
      )}
    </div>
  )
}
