import type { Member, MemberInput } from '../../cluster.ts'
import { Remote, type RemoteFlags, withQuery } from '../remote.ts'
import { skerryError } from '../../core/errors.ts'
import { liveLines } from './lines.ts'

export type MemberRow = Member & { readonly slots: number }

export interface Ownership {
  readonly key: string
  readonly node: string | null
  readonly nodes: readonly string[]
}

/** The member that a command has changed, and what the change means for its events. */
export interface Changed {
  readonly id: string
  readonly warning?: string
}

export type Joining = { [Field in keyof MemberInput]: MemberInput[Field] | undefined }

export interface ClusterControl {
  /** The id of the contacted node; undefined if the registry is contacted directly. */
  nodeId(): Promise<string | undefined>
  members(): Promise<readonly MemberRow[]>
  /** Adds a member. Without `member`, the contacted node itself rejoins. */
  join(member?: Joining): Promise<{ readonly id: string }>
  /** @param force true also removes a running member that keeps events */
  leave(id: string | undefined, force?: boolean): Promise<Changed>
  drain(id: string | undefined): Promise<Changed>
  owner(key: string, count: number): Promise<Ownership>
  keys(id: string): Promise<readonly string[]>
  events(signal: AbortSignal): AsyncIterable<string>
  close(): Promise<void>
}

const CLUSTER = '/_skerry/cluster'

export function nodeControl(flags: RemoteFlags): ClusterControl {
  const remote = new Remote(flags, {
    missing: (url) => skerryError('NODE_LACKS', url, 'cluster', '--cluster'),
  })
  const get = async <T>(target: string, query: Readonly<Record<string, string>> = {}): Promise<T> =>
    JSON.parse(await (await remote.ask('GET', withQuery(`${CLUSTER}${target}`, query))).text()) as T
  // Has no timeout, since a drain waits for workers to finish their jobs.
  const post = async (target: string, body?: unknown): Promise<Changed> => {
    const asked = { unhurried: true, ...(body !== undefined && { body: JSON.stringify(body) }) }
    const answer = await remote.ask('POST', `${CLUSTER}${target}`, asked)
    return JSON.parse(await answer.text()) as Changed
  }
  const named = (id: string | undefined) => (id === undefined ? undefined : { id })
  return {
    nodeId: async () => (await get<{ id?: string }>('')).id,
    members: () => get('/members'),
    join: (member) => post('/join', member),
    leave: (id, force) => post('/leave', force ? { id, force } : named(id)),
    drain: (id) => post('/drain', named(id)),
    owner: (key, count) => get('/owner', { key, n: String(count) }),
    keys: async (id) => (await get<{ keys: string[] }>('/keys', { id })).keys,
    events: (signal) => liveLines(remote, `${CLUSTER}/events`, signal),
    close: async () => {},
  }
}
