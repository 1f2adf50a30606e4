// The messages of a room. All of one room have the same id, and `unwatch` leaves it.

/** The longest JSON text of a room member's data. Both client and node check it. */
export const MAX_PRESENCE_CHARACTERS = 2048

/**
 * Joins a room, as the first request for it on each connection. It needs the permission to read `PATH/*`.
 * @param secret stays the same across connections. By it, the node replaces the member of a dead one.
 * @param data as for {@link stateRequest}
 */
export function joinRequest(path: string, secret: string, data: string): string {
  return `"op":"presence","path":${JSON.stringify(path)},"client":"${secret}","data":${data}`
}

/**
 * Replaces the member's state. Send it only once a frame with `refused` has answered the previous one. To be seen, the
 * member needs the permission to write `PATH/NAME`, or `PATH/*` if its token has no name that fits a path.
 * @param data JSON text; `null` to be unseen
 */
export function stateRequest(data: string): string {
  return `"op":"presence","data":${data}`
}

/** Acknowledges a frame. The node sends no other until then. */
export const FRAME_RECEIVED_REQUEST = '"op":"presence"'

/**
 * A member as the others see it. One that has left or is unseen has only its id.
 * @param principal the name in its token; empty without one
 * @param data JSON text
 */
export function memberJson(id: string, principal: string, data: string): string {
  return `{"id":"${id}","principal":${JSON.stringify(principal)},"data":${data}}`
}

/** What a node tells a member of the others. */
export interface RoomFrame {
  /** A JSON array of the members that have changed since the last frame. */
  readonly members: string
  /** Set if it has all members instead. It is not `complete` if other servers may have more. */
  readonly snapshot: { readonly complete: boolean } | undefined
  /** The answer to the member's last state as JSON text, if that is due: `null`, or the error. */
  readonly refused: string | undefined
}

export function roomFrameJson({ members, snapshot, refused }: RoomFrame): string {
  const whole = snapshot ? `,"snapshot":true,"complete":${snapshot.complete}` : ''
  const answer = refused === undefined ? '' : `,"refused":${refused}`
  return `{"members":${members}${whole}${answer}}`
}
