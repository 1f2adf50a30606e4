import { vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { Coordinator } from '../../src/events/coordinator.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { type EventLog, openEventLog } from '../../src/events/log/log.ts'
import type { CoordinatorOptions } from '../../src/events/options.ts'
import type { Answer } from '../../src/events/peers/storage.ts'
import type { PeerTransport } from '../../src/events/peers/transport.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { passTime } from '../rules/time.ts'

/** The coordinator `a` with the logs of its peers `b` and `c`, in simulated time. Peers in `away` refuse all calls. */
export async function trio(options: Partial<CoordinatorOptions> = {}) {
  const env = new VirtualEnv()
  const open = () => openEventLog(new MemoryEngine(), { env, interval: 'PT1H' })
  const logs = { a: await open(), b: await open(), c: await open() }
  const away = new Set<string>()
  const reach = ({ id }: { id: string }): Promise<EventLog> =>
    away.has(id) ? Promise.reject(new Error('away')) : Promise.resolve(logs[id as 'b'])
  const transport = {
    put: vi.fn<PeerTransport['put']>(async (to, { key, text }) =>
      (await reach(to)).writeReplica(key, text),
    ),
    putMany: vi.fn<NonNullable<PeerTransport['putMany']>>(async (to, all) =>
      (await reach(to)).writeReplicas(all),
    ),
    get: vi.fn<PeerTransport['get']>(async (to, key) => (await reach(to)).readReplica(key)),
    range: vi.fn<PeerTransport['range']>(async (to, range) =>
      (await reach(to)).rangeReplicas(range),
    ),
  }
  const engine = new MemoryEngine()
  const start = async () => {
    const given = { env, id: 'a', replicationFactor: 3, transport, engine, ...options }
    const coordinator = new Coordinator(logs.a, given)
    for (const id of ['b', 'c']) coordinator.addPeer({ id })
    await coordinator.settled()
    return coordinator
  }
  const startMs = wallMs(env)
  return {
    ...{ env, logs, away, transport, engine, start, coordinator: await start() },
    key: (afterMs = 0) => keyAt(startMs + afterMs),
    pass: (ms = 0, stepMs = ms) => passTime(env, ms, stepMs),
  }
}

/**
 * The coordinator `a` on a write-only storage, with these peers. Nodes in `failing` refuse events. Nodes in `silent`
 * leave their callback in `answers`. `sent` has the id of each node that was asked.
 */
export async function plain(options: Partial<CoordinatorOptions>, ...peers: string[]) {
  const env = new VirtualEnv()
  const [failing, silent] = [new Set<string>(), new Set<string>()]
  const [sent, answers] = [[] as string[], [] as Answer[]]
  const take = (id: string, answer: Answer) => {
    sent.push(id)
    if (silent.has(id)) answers.push(answer)
    else answer(failing.has(id) ? new Error('full') : undefined)
  }
  const storage = { put: (_key: string, _event: unknown, answer: Answer) => take('a', answer) }
  const coordinator = new Coordinator(storage, { env, id: 'a', ...options })
  coordinator.on('_put', ({ id }, _key, _event, answer) => take(id, answer))
  for (const id of peers) coordinator.addPeer({ id })
  await coordinator.settled()
  const pass = (ms = 0, stepMs = ms) => passTime(env, ms, stepMs)
  return { env, coordinator, failing, silent, sent, answers, pass }
}

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found = []
  for await (const item of items) found.push(item)
  return found
}
