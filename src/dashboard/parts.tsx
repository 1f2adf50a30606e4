import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { RequestError } from './session.ts'

export function Failure({ error }: { error: RequestError }) {
  const { code, status, message } = error
  // Meeting somebody else's write is no fault, so there is no code to look up.
  const isFault = status !== 412
  return (
    <p class="failure" role="alert">
      {isFault && <code>{code}</code>}
      {isFault && status > 0 && !code.startsWith('HTTP') && (
        <span class="quiet"> {status}</span>
      )}{' '}
      {message}
    </p>
  )
}

export type Tone = 'good' | 'bad' | 'warn' | 'neutral'

export function Pill({ tone = 'neutral', children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`pill ${tone}`}>{children}</span>
}

/** A bar that illustrates a number given beside it. */
export function Meter({ share, isHigh }: { share: number; isHigh?: boolean }) {
  return (
    <span class={isHigh ? 'meter high' : 'meter'}>
      <span style={{ width: `${share * 100}%` }} />
    </span>
  )
}

interface PanelProps {
  readonly title: string
  /** A link beside the title. */
  readonly more?: readonly [text: string, href: string] | false
  readonly children: ComponentChildren
}

export function Panel({ title, more, children }: PanelProps) {
  return (
    <section class="panel">
      {more && (
        <a class="panel-link" href={more[1]}>
          {more[0]}
        </a>
      )}
      <h2>{title}</h2>
      {children}
    </section>
  )
}

/** A list of names and values. Undefined values are left out. */
export function Facts({ facts }: { facts: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {facts
        .filter(([, value]) => value !== undefined)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  )
}

export interface TableProps {
  readonly label: string
  readonly heads: readonly string[]
  readonly children: ComponentChildren
}

/** A table with its own scroll bar. On a narrow screen each row is a block of labelled cells. */
export function Table({ label, heads, children }: TableProps) {
  const body = useRef<HTMLTableSectionElement>(null)
  useLayoutEffect(() => {
    for (const row of body.current!.rows) {
      for (const cell of row.cells) cell.dataset['head'] = heads[cell.cellIndex] ?? ''
    }
  })
  return (
    <div class="scroll" tabIndex={0} role="region" aria-label={label}>
      <table>
        <thead>
          <tr>
            {heads.map((head) => (
              <th key={head} scope="col">
                {head}
              </th>
            ))}
          </tr>
        </thead>
        <tbody ref={body}>{children}</tbody>
      </table>
    </div>
  )
}

export function Keys({ keys }: { keys: readonly string[] }) {
  return (
    <span class="keys">
      {keys.length === 0 && <span class="quiet">none</span>}
      {keys.map((key) => (
        <code key={key}>{key}</code>
      ))}
    </span>
  )
}

/** Focuses an element when it appears; to be passed as `ref`. */
export function focus(element: HTMLElement | null): void {
  element?.focus()
}
