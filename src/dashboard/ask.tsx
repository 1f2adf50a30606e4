import type { ComponentChildren } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { Failure, focus } from './parts.tsx'
import { type RequestError, requestErrorOf } from './session.ts'

export interface AskProps {
  /** The button's label. End it with `…` to show that a confirmation follows. */
  readonly title: string
  readonly question: ComponentChildren
  readonly yes: string
  readonly no: string
  readonly act: () => Promise<void>
}

/** A button that asks for confirmation, for actions that are hard to undo. */
export function Ask({ title, question, yes, no, act }: AskProps) {
  // Capture the action when the question is asked, since the page may change before the answer.
  const [asked, setAsked] = useState<() => Promise<void>>()
  const [error, setError] = useState<RequestError>()
  const button = useRef<HTMLButtonElement>(null)
  const isActing = useRef(false)
  const back = (): void => {
    setAsked(undefined)
    requestAnimationFrame(() => button.current?.focus())
  }
  const agree = async (): Promise<void> => {
    // The second click of a double click must not act again.
    if (isActing.current) return
    isActing.current = true
    setError(undefined)
    try {
      await asked!()
    } catch (thrown) {
      setError(requestErrorOf(thrown))
    }
    isActing.current = false
    back()
  }
  if (asked !== undefined) {
    return (
      <span class="confirm" role="group" aria-label="Confirm">
        {question}{' '}
        <button type="button" class="danger" onClick={() => void agree()}>
          {yes}
        </button>{' '}
        <button type="button" ref={focus} onClick={back}>
          {no}
        </button>
      </span>
    )
  }
  return (
    <>
      <button type="button" ref={button} onClick={() => setAsked(() => act)}>
        {title}
      </button>
      {error && <Failure error={error} />}
    </>
  )
}
