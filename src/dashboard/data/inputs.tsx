import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type FileReference, referencesIn } from '../../core/file.ts'
import { sizeWords } from '../../core/fleet/format.ts'
import { joinFields } from '../../core/json.ts'
import { compact, fieldsOf, visible } from '../json.ts'
import { Failure } from '../parts.tsx'
import { type RequestError, requestErrorOf, type Session } from '../session.ts'
import { faultOf } from '../../core/json-syntax.ts'

/** A text longer than this gets several lines. */
const LINE_CHARACTERS = 60

const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/

export interface InputProps {
  readonly id: string
  /** The field's JSON text; undefined if it is not there. */
  readonly value: string | undefined
  readonly changed: (value: string | undefined) => void
}

/** Returns the `ref` of a control that keeps its form from being saved while there is a fault. */
export function useValidity<T extends Pick<HTMLInputElement, 'setCustomValidity'>>(fault: string) {
  const control = useRef<T>(null)
  useLayoutEffect(() => control.current?.setCustomValidity(fault), [fault])
  return control
}

/** Parsers that turn typed text into JSON, or report why it is invalid. */
const READERS = {
  text: (typed: string) => ({ json: JSON.stringify(typed), fault: '' }),
  number: (typed: string) => ({
    json: typed.trim(),
    fault: NUMBER.test(typed.trim()) ? '' : 'Type a number, such as 12 or -0.5.',
  }),
  json: (typed: string) => {
    const fault = faultOf(typed)
    return { json: compact(typed), fault: fault ? `Not JSON: ${fault.says}.` : '' }
  },
}

interface TypedInputProps extends InputProps {
  readonly kind: keyof typeof READERS
  /** The typed text while it is no valid value. */
  readonly invalid: string | undefined
  readonly setInvalid: (typed: string | undefined) => void
}

/** An input for a text, a number or JSON. A number keeps the exact digits that were typed. */
export function TypedInput({ id, value, changed, kind, invalid, setInvalid }: TypedInputProps) {
  const [first] = useState(value)
  // A field that began without a value has none again when its input is cleared.
  const wasBlank = first === undefined || first === 'null'
  const [initial] = useState(() =>
    wasBlank ? '' : kind === 'text' ? (JSON.parse(first) as string) : first,
  )
  const [typed, setTyped] = useState(invalid ?? initial)
  const fault = invalid === undefined ? '' : READERS[kind](invalid).fault
  const control = useValidity<HTMLInputElement & HTMLTextAreaElement>(fault)
  const type = (typed: string): void => {
    const { json, fault } = typed === initial ? { json: first, fault: '' } : READERS[kind](typed)
    setTyped(typed)
    setInvalid(fault === '' ? undefined : typed)
    if (fault === '') changed(json)
  }
  const props = {
    ...{ id, value: typed, ref: control, class: kind, autocomplete: 'off' },
    ...{ spellcheck: kind === 'text', 'aria-invalid': fault !== '' },
    placeholder: wasBlank ? (first ?? 'not set') : '',
    onInput: () => type(control.current!.value),
  }
  const isLong = initial.length > LINE_CHARACTERS || initial.includes('\n')
  const hasLines = isLong || typed.includes('\n')
  // An input would drop pasted line breaks. So even a short text gets an area, in which Enter saves as in an input.
  const onKeyDown = (event: KeyboardEvent): void => {
    const isPlain = !(event.shiftKey || event.ctrlKey || event.metaKey || event.isComposing)
    if (event.key !== 'Enter' || !isPlain || hasLines) return
    event.preventDefault()
    control.current!.form?.requestSubmit()
  }
  const rows = hasLines || typed.length > LINE_CHARACTERS ? 4 : 1
  return (
    <>
      {isLong || kind === 'text' ? (
        <textarea {...{ rows, onKeyDown, ...props }} />
      ) : (
        <input {...props} />
      )}
      {fault !== '' && <p class="fault">{fault}</p>}
    </>
  )
}

export function FlagInput({ id, value, changed }: InputProps) {
  return (
    <span class="flag">
      <input
        id={id}
        type="checkbox"
        checked={value === 'true'}
        onChange={({ currentTarget }) => changed(String(currentTarget.checked))}
      />
      <span class="quiet">{value ?? 'not set'}</span>
    </span>
  )
}

export function ChoiceInput({
  id,
  value,
  changed,
  among,
}: InputProps & { among: readonly unknown[] }) {
  // The stored value remains selectable, even if the schema does not allow it.
  const [first] = useState(value ?? '')
  const options = new Set([...among.map((one) => JSON.stringify(one)), first])
  return (
    <select
      id={id}
      value={value ?? ''}
      onChange={({ currentTarget }) => changed(currentTarget.value || undefined)}
    >
      {[...options].map((json) => (
        <option key={json} value={json}>
          {json.startsWith('"') ? visible(JSON.parse(json) as string) : json || 'not set'}
        </option>
      ))}
    </select>
  )
}

/** Uploads a file at once, and puts its reference in the field. The entry has it when the form is saved. */
export function FileInput({ session, ...props }: InputProps & { session: Session }) {
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState<RequestError>()
  const control = useValidity<HTMLInputElement>(busy ? 'Wait until the file is uploaded.' : '')
  // Other fields may change during an upload, and this one may be removed.
  const latest = useRef(props)
  latest.current = props
  const upload = async (): Promise<void> => {
    const chosen = control.current!.files?.[0]
    control.current!.value = ''
    if (chosen === undefined || busy) return
    setBusy(true)
    setError(undefined)
    try {
      const file = { ...(await session.client.files.put(chosen)), name: chosen.name }
      if (control.current) latest.current.changed(withFile(latest.current.value, file))
    } catch (thrown) {
      setError(requestErrorOf(thrown))
    }
    setBusy(false)
  }
  const [held] = referencesIn(JSON.parse(props.value ?? 'null'))
  return (
    <div class="upload">
      <span role="status">{busy ? 'Uploading…' : held ? describe(held) : 'No file'}</span>
      <span class="button">
        {held ? 'Replace…' : 'Upload…'}
        <input id={props.id} type="file" ref={control} onChange={() => void upload()} />
      </span>
      {error && <Failure error={error} />}
    </div>
  )
}

/** Replaces the file of a reference, and keeps its other fields, such as a caption. */
function withFile(value: string | undefined, file: FileReference): string {
  const kept = fieldsOf(value?.startsWith('{') ? value : '{}')
  return joinFields(new Map([...kept, ...fieldsOf(JSON.stringify(file))]))
}

function describe({ name, type, size }: FileReference): string {
  return `${visible(name ?? type)}, ${sizeWords(size)}`
}
