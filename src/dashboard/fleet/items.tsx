import { useState } from 'preact/hooks'
import type { Item } from '../../features/status/verdict.ts'
import { counted } from '../../features/status/format.ts'
import { Failure } from '../parts.tsx'
import { type RequestError, requestErrorOf, type Session } from '../session.ts'
import { Icon } from './marks.tsx'
import { useFleet } from '../fleet-view.ts'
import { shortIds } from '../ids.ts'

const MAX_SHOWN = 8

export interface ItemsProps {
  readonly items: readonly Item[]
  readonly session: Session
  /** Opens the details of a node. Absent if there is only this one. */
  readonly show?: ((node: string) => void) | undefined
}

export function Items(props: ItemsProps) {
  return (
    <>
      <Listed title="Now" urgency="now" {...props} />
      <Listed title="Can wait" urgency="later" {...props} />
    </>
  )
}

interface ListedProps extends ItemsProps {
  readonly title: string
  readonly urgency: Item['urgency']
}

function Listed({ title, urgency, items, session, show }: ListedProps) {
  const [all, setAll] = useState(false)
  const [self] = useFleet().nodes
  const mine = items.filter((item) => item.urgency === urgency)
  if (mine.length === 0) return null
  const shown = all ? mine : mine.slice(0, MAX_SHOWN)
  return (
    <>
      <h3>{title}</h3>
      <ul>
        {shown.map((item) => (
          <li key={`${item.kind} ${item.node ?? ''} ${item.action} ${item.paths?.[0] ?? ''}`}>
            <Icon
              mark={item.kind === 'away' || item.kind === 'replaced' ? 'away' : 'look'}
              item={item}
            />
            <p>
              {item.node !== undefined && (
                <strong>
                  {!show && item.node === self?.id ? 'This node' : shortIds(item.node)}{' '}
                </strong>
              )}
              {unbrokenUnits(shortIds(item.says))}
            </p>
            <Action item={item} session={session} show={show} />
          </li>
        ))}
      </ul>
      {shown.length < mine.length && (
        <button type="button" class="plain more-items" onClick={() => setAll(true)}>
          {mine.length - shown.length} more
        </button>
      )}
    </>
  )
}

/** Inserts a non-breaking space between each number and its unit. */
export function unbrokenUnits(text: string): string {
  return text.replace(/(\d) (?=[a-z%])/g, '$1\u00a0')
}

interface ActionProps {
  readonly item: Item
  readonly session: Session
  readonly show: ItemsProps['show']
}

function Action({ item, session, show }: ActionProps) {
  const { kind, node, action, urgency } = item
  const style = urgency === 'now' ? 'primary action' : 'action'
  if (action === 'Copy them now') return <CopyEvents session={session} action={action} />
  // Actions on other tabs are links, so that the browser's back button works.
  if (action === 'Decide…' || action === 'See which') {
    return (
      <a class={`button ${style}`} href={kind === 'withheld' ? '#data?show=withheld' : '#sync'}>
        {action}
      </a>
    )
  }
  if (node === undefined || show === undefined) {
    return (
      <details>
        <summary>{action}</summary>
        {unbrokenUnits(item.advice)} {item.command && <code>{item.command}</code>}
      </details>
    )
  }
  return (
    <button type="button" class={style} onClick={() => show(node)}>
      {action}
    </button>
  )
}

/** A button that starts the repair of under-replicated events. */
export function CopyEvents({ session, action }: { session: Session; action: string }) {
  const [state, setState] = useState<string>()
  const [error, setError] = useState<RequestError>()
  const copy = async (): Promise<void> => {
    setState('Copying…')
    setError(undefined)
    try {
      const init = { method: 'POST', timeoutMs: REPAIR_TIMEOUT_MS }
      const answer = await session.request('_skerry/events/repair', init)
      const { copied = 0 } = (await answer.json()) as { copied?: number }
      setState(`${counted(copied, 'copy', 'copies')} made`)
    } catch (thrown) {
      setState(undefined)
      setError(requestErrorOf(thrown))
    }
  }
  return (
    <>
      <button
        type="button"
        class="action"
        disabled={state === 'Copying…'}
        onClick={() => void copy()}
      >
        {state ?? action}
      </button>
      {error && <Failure error={error} />}
    </>
  )
}

/** Timeout of a request to repair under-replicated events. It is long, since all nodes scan all their events. */
const REPAIR_TIMEOUT_MS = 600_000
