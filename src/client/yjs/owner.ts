import type * as Y from 'yjs'
import type { UserHandle } from '../identity.ts'

/** The user whose text each Y.Doc holds. */
const owners = new WeakMap<Y.Doc, UserHandle>()

/** Returns a function that gives the user's state, or `ended` if the Y.Doc turns out to hold another user's text. */
export function claim(doc: Y.Doc, user: UserHandle): () => UserHandle['state'] {
  let owner = owners.get(doc) ?? user
  owners.set(doc, owner)
  return () => {
    if (owner === user || user.state !== 'current') return user.state
    const state = compare(owner, user)
    if (state === 'current') owners.set(doc, (owner = user))
    return state
  }
}

function compare(owner: UserHandle, { principal }: UserHandle): UserHandle['state'] {
  // As in the outbox, work without a known author passes to the next user.
  if (!owner.principal) return owner.state === 'closed' ? 'current' : owner.state
  if (principal === undefined) return 'undecided'
  return principal === owner.principal ? 'current' : 'ended'
}
