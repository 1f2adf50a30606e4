import { type CSSProperties, type KeyboardEvent, type SyntheticEvent, useState } from 'react'
import { report } from './session.ts'

const isEnter = (event: KeyboardEvent) => event.key === 'Enter' && !event.nativeEvent.isComposing

interface FieldProps {
  label: string
  value: string | undefined
  type?: string
  min?: string
  required?: boolean
  save(value: string): Promise<unknown>
}

/** Shows the live value until the user types, and saves when they leave the input. */
export function Field({ label, value = '', save, ...input }: FieldProps) {
  const [draft, setDraft] = useState<string>()
  async function finish(isValid: boolean) {
    const text = draft?.trim() ?? value
    if (isValid && text !== value && (text || !input.required)) await save(text)
    setDraft((latest) => (latest === draft ? undefined : latest))
  }
  return (
    <label>
      <span>{label}</span>
      <input
        {...input}
        value={draft ?? value}
        onChange={({ target }) => setDraft(target.value)}
        onBlur={({ target }) => finish(target.validity.valid)}
        onKeyDown={(event) => isEnter(event) && event.currentTarget.blur()}
      />
    </label>
  )
}

/** Adds its text at Enter, and when the user leaves the input. */
export function AddInput({ label, add }: { label: string; add(text: string): Promise<unknown> }) {
  const [text, setText] = useState('')
  function submit(event: SyntheticEvent) {
    event.preventDefault()
    setText('')
    if (text.trim()) add(text.trim()).catch(report)
  }
  return (
    <form className="add" onSubmit={submit}>
      <input
        aria-label={label}
        placeholder={`+ ${label}`}
        autoComplete="off"
        value={text}
        onChange={({ target }) => setText(target.value)}
        // The input stays the active element while the user is in another window.
        onBlur={(event) => event.target !== document.activeElement && submit(event)}
      />
    </form>
  )
}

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
