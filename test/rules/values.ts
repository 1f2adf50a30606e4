import type { Server, ServerOptions } from '../../src/index.ts'
import { connected, untilOnline } from '../client/connected.ts'
import { runningNode } from '../server/running.ts'

// The ways to write plain values, as JavaScript does.

export interface Write {
  readonly op: 'set' | 'push' | 'patch' | 'delete'
  readonly path: string
  readonly data?: unknown
  readonly where?: object
}

type Perform = (writes: readonly Write[]) => Promise<unknown>

type Api = Record<Write['op'] | 'batch', (...given: unknown[]) => Promise<unknown>>

/** Makes a single write by its own method, and several by a batch. */
function performBy(api: object): Perform {
  return (writes) => {
    const { op, path, data } = writes[0]!
    return writes.length === 1 ? (api as Api)[op](path, data) : (api as Api).batch(writes)
  }
}

const OPENERS = {
  state: ({ state }: Server) => performBy(state),
  'batch of the state': ({ state }: Server) => state.batch.bind(state) as Perform,
  transaction:
    ({ state }: Server): Perform =>
    (writes) =>
      state.transaction(() => writes as []),
  action:
    ({ state }: Server): Perform =>
    (writes) =>
      state.push('perform/*', { writes }),
  client: ({ url }: Server) => performBy(connected(url)),
  'batch of a client': ({ url }: Server): Perform => {
    const client = connected(url)
    return (writes) => client.batch(writes)
  },
  async 'offline client'({ url }: Server) {
    const client = connected(url, { offline: true })
    await untilOnline(client)
    return performBy(client)
  },
}

export const VALUE_WAYS = Object.keys(OPENERS) as (keyof typeof OPENERS)[]

/** Starts a node, and returns one way to write to it. `stored` reads an entry's text past all filters. */
export async function openWay(way: keyof typeof OPENERS, options: ServerOptions = {}) {
  const run = (_read: unknown, { writes }: { writes: [] }) => writes
  const node = await runningNode({ actions: { 'perform/*': { run } }, ...options })
  const perform = await OPENERS[way](node)
  return {
    node,
    write: (...writes: Write[]) => perform(writes),
    stored: (path: string) => node.store.readNow(path)?.data,
  }
}
