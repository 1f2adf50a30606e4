import { vi } from 'vitest'
import type { Entry } from '../../../src/core/entry.ts'
import { Pivot, type PivotOptions } from '../../../src/features/pivot/pivot.ts'
import type { HttpAnswer, HttpRequest } from '../../../src/features/pivot/protocol/http.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { PivotPeers } from '../../../src/features/pivot/protocol/peers.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { passTime } from '../../rules/time.ts'

export const LEADER = 'http://leader:1'
export const HOUR_NS = 3_600_000_000_000n
export const GO = { address: '', isSkerry: false }

export function entry(path: string, created: bigint, data: string | null = '1'): Entry {
  return { path, created, updated: 0n, origin: '', data }
}

export const ok = (body = ''): HttpAnswer => ({ status: 200, body })
export const followed = (pivot: Pivot) => pivot.status.leaders[0]!.keys[0]!

/** Makes a Go peer that answers without a network. */
function goPeer() {
  const peer = {
    ...{ lastEntry: 1n, list: [] as string[], process: 'one' as string | undefined },
    /** The requests so far, as method and path. */
    requests: [] as string[],
    asked: [] as HttpRequest[],
    /** Answers a write. */
    take: (): HttpAnswer => ok(),
    /** Answers a request in the peer's place, unless it returns undefined. */
    answer: (_line: string): Promise<HttpAnswer> | HttpAnswer | undefined => undefined,
    sent: (start: string) => peer.requests.filter((line) => line.startsWith(start)),
  }
  const request = async (asked: HttpRequest): Promise<HttpAnswer> => {
    const line = `${asked.method} ${new URL(asked.url).pathname.replace('/_pivot', '')}`
    peer.requests.push(line)
    peer.asked.push(asked)
    const answer = peer.answer(line)
    if (answer !== undefined) return answer
    if (asked.method !== 'GET') return peer.take()
    const about = `{"protocol":"2.0","lastEntry":${peer.lastEntry}}`
    return ok(/\/pivot\/.*\*$/.test(line) ? `[${peer.list.join()}]` : about)
  }
  const processAt = () => Promise.resolve(peer.process)
  return { peer, http: { request, processAt, close: vi.fn(() => Promise.resolve()) } }
}

/** Starts a node of the pivot protocol in simulated time, with the Go peer that it calls. */
export async function scene(
  leader?: string,
  given: Partial<PivotOptions> = {},
  paths = ['users/*'],
) {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'own' })
  const { peer, http } = goPeer()
  const pass = (ms = 0, stepMs = ms) => passTime(env, ms, stepMs)
  const start = async () => {
    const pivot = new Pivot({
      ...{ env, peers: new PivotPeers(store), nodeHttp: http, leaderHttp: http },
      keys: paths.map((path) => pivotKey(path, store, leader)),
      ...{ nodesKey: { path: 'things/*', store }, extraNodes: [] },
      ...{ own: () => '127.0.0.1:1', checkIntervalMs: 3000, pollIntervalMs: 30_000 },
      ...{ syncAtStart: true, keepRemovedMs: 3_600_000, ...given },
    })
    await pivot.open().then(() => pivot.start())
    await pivot.follow(LEADER, true).then(() => pass())
    return pivot
  }
  const write = async (path: string | readonly string[], data: string | null) => {
    await store.write([path].flat().map((each) => ({ path: each, decide: () => data })))
    await pass()
  }
  const timers = env.timers
  return { env, store, peer, http, pass, start, write, timers, pivot: await start() }
}
