import type { Message } from './messages.ts'

/**
 * The rights that each message of a link needs: `none`; `shared`, so that it is held to the keys that the
 * link shares; or `all`, since it concerns the whole cluster. What a peer lacks the rights for is passed over.
 */
export const FRAME_RIGHTS: Readonly<Record<Message['kind'], 'none' | 'shared' | 'all'>> = {
  hello: 'none',
  ping: 'none',
  pong: 'none',
  bye: 'none',
  // The frame inside needs its own rights.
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
  // Who has restricted rights reports itself only, see `Fleet`.
  reports: 'none',
  // The receiver looks whether it comes from its leader, or from one of its nodes.
  relocation: 'none',
  'relocation-answer': 'none',
}
