import type { ClientError } from './error.ts'
import { presence, type PresenceClient, type Room, type RoomMember } from './presence.ts'
import { argumentFailure, type Optional, type Store } from './stores.ts'

/** The state of a room that components render. */
export interface SeenRoom<T = unknown> {
  /** The other members; empty without a connection. */
  readonly value: readonly RoomMember<T>[]
  /** True while the node sends updates. */
  readonly live: boolean
  /** False without a connection, or if there may be more members at other servers. */
  readonly complete: boolean
  /** The error, if the node refused the room or the token, or the arguments are invalid. */
  readonly failure: ClientError | undefined
  /** Why the others don't see this member. */
  readonly refused: ClientError | undefined
}

export const NOBODY: SeenRoom<never> = {
  value: [],
  live: false,
  complete: false,
  failure: undefined,
  refused: undefined,
}

export interface PresenceStore<T> extends Store<SeenRoom<T>> {
  readonly set: (data: T | null) => void
}

/**
 * Shows a room. At a change of user it joins again, unseen until the next `set`, since the data so far was the former
 * user's. So call `set` after each change of `value` too.
 */
export function presenceStore<T>(client: Optional<PresenceClient>, path: string): PresenceStore<T> {
  let seen: SeenRoom<T> = NOBODY
  let room: Room<T> | undefined
  let data: T | null = null

  const open = (client: PresenceClient, onChange: () => void): void => {
    let opened: Room<T>
    try {
      opened = room = presence(client, path, data)
    } catch (error) {
      seen = { ...NOBODY, failure: argumentFailure(error) }
      return onChange()
    }
    const refresh = (): void => {
      const { value, live, complete, failure, refused } = opened
      if (failure?.code === 'SKERRY_USER_CHANGED') {
        data = null
        // Calls that are made while a user is leaving still belong to that user.
        void Promise.resolve().then(() => room === opened && open(client, onChange))
        return
      }
      seen = { value, live, complete, failure, refused }
      onChange()
    }
    opened.listen(refresh)
    refresh()
  }

  return {
    subscribe(onChange) {
      if (client) open(client, onChange)
      return () => {
        room?.close()
        room = undefined
        seen = NOBODY
      }
    },
    snapshot: () => seen,
    set(next) {
      data = next
      room?.set(next)
    },
  }
}
