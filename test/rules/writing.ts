import type { WebSocket } from 'ws'
import type { Server } from '../../src/index.ts'
import type { Caller } from './caller.ts'

// The ways to write.

export interface Writing {
  readonly node: Server
  readonly caller: Caller
  readonly socket: WebSocket
  readonly data: string
}

type Way = (writing: Writing) => Promise<string>

export const PATH = 'stock/tea'
export const DATA = '{"count":7}'

export const request =
  (method: string, target: string, bodyOf = (data: string) => data, type?: string): Way =>
  ({ caller, data }) =>
    caller.ask(method, target, bodyOf(data), type)

const message =
  (op: string, path = PATH, dataOf = (data: string) => data): Way =>
  ({ caller, socket, data }) =>
    caller.tell(op, path, dataOf(data), socket)

const dataFor = (op: string, data: string) => (op === 'delete' ? '' : `,"data":${data}`)
const batchOf = (op: string) => (data: string) =>
  `[{"op":"${op}","path":"${PATH}"${dataFor(op, data)}}]`

const delivery =
  (kind: string, isBatch = false): Way =>
  ({ node, caller, socket, data }) => {
    const common = `"stamp":${node.store.time() + 1_000_000n},"ifExists":true`
    const write = `[{"kind":"${kind}","path":"${PATH}",${common}${dataFor(kind, data)}}]`
    const batch = `[{"kind":"batch","outbox":"${'c'.repeat(32)}","after":0,${common},"data":${write}}]`
    return caller.tell('deliver', '', isBatch ? batch : write, socket)
  }

/** Each name begins with its route or message, up to the colon. */
export const WAYS: Readonly<Record<string, Way>> = {
  'POST /*: set': request('POST', `/${PATH}`),
  'POST /*: push': request('POST', '/stock/*'),
  'PATCH /*: merge': request('PATCH', `/${PATH}`),
  'PATCH /*: JSON Patch': request(
    'PATCH',
    `/${PATH}`,
    (data) => `[{"op":"replace","path":"","value":${data}}]`,
    'application/json-patch+json',
  ),
  'PATCH /*: add': request('PATCH', `/${PATH}`, undefined, 'application/add+json'),
  'DELETE /*: delete': request('DELETE', `/${PATH}`),
  'DELETE /*: glob delete': request('DELETE', '/stock/*', () => ''),
  'DELETE /*: narrowed glob delete': request('DELETE', '/stock/*?where=count:exists', () => ''),
  push: message('push', 'stock/*'),
  ...Object.fromEntries(
    ['set', 'patch', 'add', 'delete'].flatMap((op): [string, Way][] => [
      [op, message(op)],
      [`POST /_skerry/batch: ${op}`, request('POST', '/_skerry/batch', batchOf(op))],
      [`batch: ${op}`, message('batch', '', batchOf(op))],
      [`deliver: ${op}`, delivery(op)],
      [`deliver: batch with ${op}`, delivery(op, true)],
    ]),
  ),
  'POST /_skerry/history/*: undo': async ({ node, caller }) => {
    const { version } = (await node.state.text.history(PATH)).versions[0]!
    return caller.ask('POST', `/_skerry/history/${PATH}`, `{"undo":"${version}"}`)
  },
  'POST /_skerry/history/*: restore': async ({ node, caller }) => {
    const { version } = (await node.state.text.history(PATH)).versions.at(-1)!
    return caller.ask('POST', `/_skerry/history/${PATH}`, `{"restore":"${version}"}`)
  },
}

/** Reads, sign-in, reports on settings, uploads of files, and routes of operators and peers. */
export const OTHERS = [
  /^GET |^(ping|watch|unwatch|get|list|keep|compare)$/,
  // It writes only at an operator's request; see test/server/devices/recovery.
  /^recover$/,
  // It stores nothing; see test/features/presence.
  /^presence$/,
  /^POST \/_skerry\/(files|sign-in|refresh|compare|validate)$/,
  /^applied$| \/_skerry\/(applied|rollout)\//,
  / \/_skerry\/(people|invitation|password)/,
  /^POST \/_skerry\/(import|backup|backup\/now|consumers|forget|leader|recover|refused|revert|tasks|webhooks|withheld|pivot\/\w+)$|^DELETE \/_skerry\/history| \/_pivot\//,
]
