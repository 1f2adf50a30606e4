import { type CSSProperties, type FormEvent, type ReactNode, useState } from 'react'
import { MAX_NAME } from './messages.ts'

/** Each user and group keeps one colour. */
export function hueOf(id: string) {
  const hue = [...id].reduce((sum, letter) => (sum * 101 + letter.charCodeAt(0)) % 360, 0)
  return { '--hue': hue } as CSSProperties
}

export function Avatar({ id, name }: { id: string; name: string }) {
  return (
    <span className="avatar" style={hueOf(id)} aria-hidden>
      {[...name][0]}
    </span>
  )
}

interface FormProps {
  button: string
  danger?: boolean
  submit(fields: Record<string, string>): Promise<unknown>
  children?: ReactNode
}

/** Shows why a submission has failed, and keeps what the user has typed. */
export function Form({ button, danger, submit, children }: FormProps) {
  const [problem, setProblem] = useState('')
  const [isWaiting, setWaiting] = useState(false)
  function onSubmit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault()
    setProblem('')
    setWaiting(true)
    submit(Object.fromEntries(new FormData(event.currentTarget)) as Record<string, string>)
      .catch((error: Error) => setProblem(error.message))
      .finally(() => setWaiting(false))
  }
  return (
    <form className="form" onSubmit={onSubmit} onChange={() => setProblem('')}>
      {children}
      {problem && <p role="alert">{problem}</p>}
      <button className={danger ? 'primary danger' : 'primary'} disabled={isWaiting}>
        {button}
      </button>
    </form>
  )
}

/** `required` alone would accept a name of only spaces. */
export function NameInput({ label, autoComplete }: { label: string; autoComplete: string }) {
  return (
    <label>
      {label}
      <input
        name="name"
        autoComplete={autoComplete}
        maxLength={MAX_NAME}
        pattern=".*\S.*"
        title="Enter a name"
        required
      />
    </label>
  )
}

const showModal = (dialog: HTMLDialogElement | null) => dialog?.showModal()

export function Dialog(props: { title: string; onClose(): void; children: ReactNode }) {
  return (
    <dialog ref={showModal} onClose={props.onClose} closedby="any" aria-label={props.title}>
      <div className="form">
        <h2>{props.title}</h2>
        {props.children}
      </div>
      <form method="dialog">
        <button aria-label="Close">✕</button>
      </form>
    </dialog>
  )
}
