import { LINK_PATH, LIVE_PATH } from '../http/address.ts'

/** The WebSocket endpoints. OpenAPI can't describe them, so they go into the extension `x-websockets`. */
export const webSockets = {
  '/': { summary: 'The time of the node, once a second.', manual: 'docs/reference/sockets.md' },
  '/{path}': {
    summary: 'A path or glob: a snapshot, then patches.',
    manual: 'docs/reference/sockets.md',
  },
  [`/${LIVE_PATH}`]: {
    summary: 'Many subscriptions, reads and writes on one socket.',
    manual: 'docs/reference/sockets.md',
  },
  [`/${LINK_PATH}`]: {
    summary: 'Where other nodes open their links.',
    manual: 'docs/internals/link-protocol.md',
  },
} as const
