import {
  type CSSProperties,
  type KeyboardEvent,
  type SyntheticEvent,
  createContext,
  use,
  useEffect,
  useRef,
} from 'react'
import { report } from './session.ts'
import { useDraft } from './use-draft.ts'

/** The path of the open task. */
export const TaskPath = createContext('')

const isEnter = (event: KeyboardEvent) => event.key === 'Enter' && !event.nativeEvent.isComposing

interface FieldProps {
  label: string
  value: string | undefined
  type?: string
  min?: string
  max?: string
  required?: boolean
  save(value: string): Promise<unknown>
}

/** A field of the open task. It shows the live value until the user types, and saves when they leave the input. */
export function Field({ label, value = '', save, ...input }: FieldProps) {
  const [draft, setDraft] = useDraft(`${use(TaskPath)} ${label}`)
  const ref = useRef<HTMLInputElement>(null)
  async function finish() {
    const element = ref.current!
    const typed = element.value
    const text = draft?.trim() ?? value
    if (element.validity.valid && text !== value && (text || !input.required)) await save(text)
    // The user may have typed on meanwhile.
    if (element.value === typed) setDraft(null)
  }
  // A reload has left the input too.
  useEffect(() => void finish(), [])
  return (
    <label>
      <span>{label}</span>
      <input
        {...input}
        ref={ref}
        value={draft ?? value}
        onChange={({ target }) => setDraft(target.value)}
        onBlur={finish}
        onKeyDown={(event) => isEnter(event) && event.currentTarget.blur()}
      />
    </label>
  )
}

interface AddProps {
  /** Differs from that of each other input. */
  name: string
  label: string
  add(text: string): Promise<unknown>
}

/** Adds its text at Enter, and when the user leaves the input. */
export function AddInput({ name, label, add }: AddProps) {
  const [text, setText] = useDraft(name)
  function submit(event: SyntheticEvent) {
    event.preventDefault()
    setText(null)
    if (text?.trim()) add(text.trim()).catch(report)
  }
  return (
    <form className="add" onSubmit={submit}>
      <input
        aria-label={label}
        placeholder={`+ ${label}`}
        autoComplete="off"
        value={text ?? ''}
        onChange={({ target }) => setText(target.value)}
        // The input stays the active element while the user is in another window.
        onBlur={(event) => event.target !== document.activeElement && submit(event)}
      />
    </form>
  )
}

/** Covers the page for a moment, so that the second half of a double tap hits nothing that has just appeared. */
export const TapShield = () => <div className="tap-shield" />

type TagProps = { name: string; removes?: boolean; onClick?(): void }

export function Tag({ name, removes, onClick }: TagProps) {
  const hue = [...name].reduce((sum, letter) => (sum * 101 + letter.charCodeAt(0)) % 360, 0)
  const Element = onClick ? 'button' : 'span'
  return (
    <Element className="tag" style={{ '--hue': hue } as CSSProperties} onClick={onClick}>
      {removes ? `${name} ×` : name}
    </Element>
  )
}
