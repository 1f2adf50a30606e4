import type { Hello } from '../../src/core/protocol/greeting.ts'

const ALL = ['**']

/** The greeting of a node without authentication, for tests that play the node. Each adds the time. */
export const HELLO: Omit<Hello, 'time'> = {
  node: 'n',
  epoch: 'e',
  maxClockDriftMs: 60_000,
  principal: '',
  rights: { read: ALL, write: ALL, delete: ALL, monitor: ALL, admin: ALL },
}
