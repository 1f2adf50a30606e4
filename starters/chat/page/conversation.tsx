import { type FormEvent, type KeyboardEvent, useEffect, useState } from 'react'
import { usePresence, useSync } from 'skerry/react'
import { Avatar } from './controls.tsx'
import { History } from './history.tsx'
import { Members } from './members.tsx'
import { MAX_TEXT, send } from './messages.ts'
import { isHeld, report, useSession } from './session.ts'
import { useDraft } from './use-draft.ts'
import { useGroup } from './use-group.ts'
import { useReadMark } from './use-read-mark.ts'

const TYPING_MS = 5000

export function Conversation({ group }: { group: string }) {
  const { user, client } = useSession()
  const { online } = useSync(client)
  const { name, nameOf, latest, unread, markRead } = useGroup(group)
  const [draft, setDraft] = useDraft(group)
  const [showsMembers, setShowsMembers] = useState(false)

  useReadMark(unread.at(0)?.data.arrived, markRead)

  const typists = useTypists(group, draft).map(nameOf)
  const typing = `${typists.join(', ')} ${typists.length > 1 ? 'are' : 'is'} typing…`

  function submit(event: FormEvent) {
    event.preventDefault()
    if (!draft.trim()) return
    setDraft('')
    document.querySelector('.history')?.scrollTo(0, 0)
    send(client, group, user.id, draft.trim()).catch((error: Error) => {
      if (!isHeld(error)) setDraft(draft)
      report(error)
    })
  }

  function sendOnEnter(event: KeyboardEvent) {
    if (event.key === 'Enter' && !event.shiftKey && !event.nativeEvent.isComposing) submit(event)
  }

  return (
    <main>
      <header>
        <a href="#" className="back" aria-label="All groups">
          ←
        </a>
        <Avatar id={group} name={name} />
        <span>
          <h2>{name}</h2>
          {!online && <small className="offline">Offline</small>}
          {typists.length > 0 && <small className="typing">{typing}</small>}
        </span>
        <button onClick={() => setShowsMembers(true)}>Members</button>
      </header>
      <History group={group} latest={latest} nameOf={nameOf} />
      <form className="composer" onSubmit={submit}>
        <textarea
          aria-label="Message"
          placeholder="Write a message"
          rows={1}
          maxLength={MAX_TEXT}
          value={draft}
          onChange={({ target }) => setDraft(target.value)}
          onKeyDown={sendOnEnter}
        />
        <button className="primary">Send</button>
      </form>
      {showsMembers && <Members group={group} name={name} onClose={() => setShowsMembers(false)} />}
    </main>
  )
}

/** Tells the others that this user is typing, and returns the ids of those who are. None of it is stored. */
function useTypists(group: string, draft: string): string[] {
  const { user, client } = useSession()
  const [idleDraft, setIdleDraft] = useState(draft)
  useEffect(() => {
    const timer = setTimeout(() => setIdleDraft(draft), TYPING_MS)
    return () => clearTimeout(timer)
  }, [draft])
  const typing = draft !== '' && draft !== idleDraft
  const { value: others } = usePresence(client, `groups/${group}/typing`, { typing })
  // Each tab is a member of the room. The node sets `principal`, so nobody can type as another.
  const ids = others.filter(({ data }) => data.typing).map(({ principal }) => principal)
  return [...new Set(ids)].filter((id) => id !== user.id)
}
