import type { Message } from './messages.ts'

/**
 * The rights that each message needs: `none`; `shared`, limited to the link's keys; or `all`, for messages about the
 * whole fleet. Messages beyond a peer's rights are ignored.
 */
export const FRAME_RIGHTS: Readonly<Record<Message['kind'], 'none' | 'shared' | 'all'>> = {
  hello: 'none',
  ping: 'none',
  pong: 'none',
  bye: 'none',
  // The rights are checked on the inflated frame.
  deflated: 'none',
  resume: 'shared',
  stream: 'shared',
  changes: 'shared',
  ack: 'shared',
  compare: 'shared',
  compared: 'shared',
  items: 'shared',
  copy: 'shared',
  entries: 'shared',
  push: 'shared',
  pushed: 'shared',
  repaired: 'shared',
  settled: 'shared',
  horizon: 'shared',
  part: 'shared',
  'part-received': 'shared',
  withheld: 'shared',
  progress: 'shared',
  receipts: 'shared',
  forget: 'all',
  // A restricted peer may report only itself; see `Gossip`.
  reports: 'none',
  // The receiver checks that the sender is its leader or follower.
  relocation: 'none',
  'relocation-answer': 'none',
}
