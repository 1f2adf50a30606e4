import { Fragment, useState } from 'react'
import type { TypedEntry } from 'skerry/client'
import { type Seen, useSync, useWatch } from 'skerry/react'
import { hueOf } from './controls.tsx'
import { type Message, messagesIn, newest, UNSENT, WINDOW } from './messages.ts'
import { report, useSession } from './session.ts'

type Messages = readonly TypedEntry<Message>[]

const DAY = new Intl.DateTimeFormat([], { dateStyle: 'full' })
const TIME = new Intl.DateTimeFormat([], { timeStyle: 'short' })

const dayOf = ({ arrived }: Message) => DAY.format(arrived === UNSENT ? Date.now() : arrived)

interface Props {
  group: string
  latest: Seen<Messages>
  nameOf(id: string): string
}

export function History({ group, latest, nameOf }: Props) {
  const { user, client } = useSession()
  const { online, roles } = useSync(client)
  const isOwner = roles?.includes(`owner:${group}`)
  const [limit, setLimit] = useState(WINDOW)
  const longer = useWatch(limit > WINDOW ? client : null, messagesIn(group), newest(limit))
  // A list that is not complete may have gaps, so the last complete one stays until the next has loaded.
  const [older, setOlder] = useState<Messages>([])
  if (longer.complete && longer.value && longer.value !== older) setOlder(longer.value)

  const recent = latest.value ?? []
  const start = recent.at(-1)?.data.arrived ?? 0
  const messages = [...recent, ...older.filter(({ data }) => data.arrived < start)].reverse()
  const isLoading = !(limit > WINDOW ? longer : latest).complete
  const failure = latest.failure ?? longer.failure

  function remove(path: string) {
    if (confirm('Delete this message for everybody?')) client.delete(path).catch(report)
  }

  function loadWhenSeen(element: HTMLElement | null) {
    const observer = new IntersectionObserver((changes) => {
      if (changes.some((change) => change.isIntersecting)) setLimit(limit + WINDOW)
    })
    observer.observe(element!)
    return () => observer.disconnect()
  }

  return (
    <div className="history" role="log" tabIndex={0}>
      <ol>
        {failure ? (
          <li role="alert">{failure.message}</li>
        ) : isLoading ? (
          <li className="note">{online ? 'Loading…' : 'Older messages need a connection.'}</li>
        ) : messages.length >= limit ? (
          <li className="note" ref={loadWhenSeen}>
            Loading…
          </li>
        ) : (
          <li className="note">This is the start of the group.</li>
        )}
        {messages.map(({ path, data, refused }, at) => {
          const before = at > 0 ? messages[at - 1].data : undefined
          const isNewDay = !before || dayOf(before) !== dayOf(data)
          const isMine = data.by === user.id
          const isSent = data.arrived !== UNSENT
          return (
            <Fragment key={path}>
              {isNewDay && <li className="note">{dayOf(data)}</li>}
              <li className={`message ${isMine ? 'mine' : ''} ${isSent ? '' : 'unsent'}`}>
                {!isMine && (isNewDay || before.by !== data.by) && (
                  <b style={hueOf(data.by)}>{nameOf(data.by)}</b>
                )}
                <p dir="auto">{data.text}</p>
                <small>
                  {isSent ? TIME.format(data.arrived) : refused ? 'Not sent' : 'Waiting'}
                </small>
                {!refused && (isMine || isOwner) && (
                  <button aria-label="Delete for everybody" onClick={() => remove(path)}>
                    ×
                  </button>
                )}
              </li>
            </Fragment>
          )
        })}
      </ol>
    </div>
  )
}
