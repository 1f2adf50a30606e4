import type { RefObject } from 'preact'
import type { Fault } from '../../core/json-syntax.ts'

export interface JsonAreaProps {
  readonly label: string
  readonly rows: number
  readonly text: string
  /** The first JSON syntax error, if any. */
  readonly fault: Fault | undefined
  readonly area: RefObject<HTMLTextAreaElement | null>
  readonly changed: (text: string) => void
}

/** A text area that points out JSON errors during typing. */
export function JsonArea({ label, rows, text, fault, area, changed }: JsonAreaProps) {
  return (
    <>
      <textarea
        ref={area}
        aria-label={label}
        aria-invalid={fault !== undefined}
        spellcheck={false}
        autocomplete="off"
        rows={rows}
        value={text}
        onInput={({ currentTarget }) => changed(currentTarget.value)}
      />
      <p class="fault" role="status">
        {fault && (
          <>
            Line {fault.line}, column {fault.column}: {fault.says}.
          </>
        )}
      </p>
    </>
  )
}

export function showFault(
  { current: area }: RefObject<HTMLTextAreaElement | null>,
  fault: Fault,
): void {
  area?.focus()
  area?.setSelectionRange(fault.at, fault.at + 1)
}
