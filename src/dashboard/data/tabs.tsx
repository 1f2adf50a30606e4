import { useEffect, useRef, useState } from 'preact/hooks'
import { compact, indented } from '../json.ts'
import type { Session } from '../session.ts'
import { JsonArea, type JsonAreaProps } from './area.tsx'
import { Fields, type StoredEntry } from './form.tsx'
import type { EntryFields } from './fields.ts'
import { resolved } from './schema.ts'
import type { UnfinishedInputs } from './unfinished.ts'

/** Limits on a value that gets a form, which is drawn again at each key press. */
const MAX_CHARACTERS = 200_000
const MAX_LINES = 500

interface ValueTabsProps extends JsonAreaProps {
  readonly session: Session
  readonly members: EntryFields | undefined
  readonly stored?: StoredEntry | undefined
  readonly unfinished: UnfinishedInputs
  readonly takesFocus?: boolean
}

/** Edits a value in a form or as JSON. Both work on its text, so that no number is rounded on the way. */
export function ValueTabs(props: ValueTabsProps) {
  const { session, members, stored, unfinished, takesFocus, ...json } = props
  const { text, fault, changed } = json
  const obstacle = fault ? 'Fix the JSON first.' : obstacleIn(text)
  const [isForm, setIsForm] = useState(obstacle === undefined)
  const box = useRef<HTMLDivElement>(null)
  useEffect(() => void (takesFocus && focusField(box.current)), [])
  const { schema: root, counts = [] } = members ?? {}
  return (
    <div ref={box}>
      <div class="switch" role="group" aria-label="Edit as">
        <button
          type="button"
          aria-pressed={isForm}
          disabled={!isForm && obstacle !== undefined}
          title={obstacle}
          onClick={() => setIsForm(true)}
        >
          Form
        </button>
        <button
          type="button"
          aria-pressed={!isForm}
          // A field that is half typed has not reached the text yet.
          onClick={() => areFieldsValid(box.current!) && setIsForm(false)}
        >
          JSON
        </button>
      </div>
      {isForm ? (
        <Fields
          key={JSON.stringify(root)}
          shared={{ session, root, counts, stored, unfinished }}
          names={[]}
          schema={resolved(root, root)}
          value={compact(text)}
          changed={(value) => changed(indented(value!).text)}
        />
      ) : (
        <JsonArea {...json} />
      )}
    </div>
  )
}

/** Says why valid JSON gets no form; undefined if it gets one. */
function obstacleIn(text: string): string | undefined {
  if (!text.trimStart().startsWith('{')) return 'Only an object has fields for a form.'
  const isLarge = text.length > MAX_CHARACTERS || indented(text).text.split('\n').length > MAX_LINES
  return isLarge ? 'This is too large for a form.' : undefined
}

const FIELDS = 'input, textarea, select'

function areFieldsValid(within: HTMLElement): boolean {
  return [...within.querySelectorAll<HTMLInputElement>(FIELDS)].every((one) => one.reportValidity())
}

export function focusField(within: HTMLElement | null): void {
  within?.querySelector<HTMLElement>(`${FIELDS}, .add`)?.focus()
}
