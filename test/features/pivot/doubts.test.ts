import { describe, expect, test, vi } from 'vitest'
import { verdictOf } from '../../../src/features/status/verdict.ts'
import type { Server } from '../../../src/index.ts'
import { State } from '../../../src/state/state.ts'
import { runningNode } from '../../server/running.ts'
import { becomes } from '../../server/shown.ts'
import { Fleet } from './fleet.ts'
import { LEADER, scene } from './scene.ts'
import { goEntry, ScriptedPeer } from './scripted-peer.ts'

describe('entries that a Go leader lacks after a restart with its data', () => {
  async function restarted() {
    const made = await scene(LEADER)
    const { peer, pivot, pass } = made
    Object.assign(peer, {
      lastEntry: 30n,
      list: [goEntry('a', 10), goEntry('b', 20), goEntry('c', 30)],
    })
    await pivot.pull(undefined).then(() => pivot.stop())
    Object.assign(peer, { lastEntry: 50n, list: [goEntry('b', 20)], process: 'two' })
    const again = await made.start()
    await pass()
    return { ...made, pivot: again }
  }

  test('are withheld until somebody decides', async () => {
    const { peer, pivot: first, store, start, pass } = await restarted()
    await first.stop()
    const pivot = await start()
    await pass(3 * 3_600_000, 3_600_000)
    expect([pivot.status.withheld, peer.sent('POST'), await store.read('users/a')]).toEqual([
      2,
      [],
      undefined,
    ])
    expect([await pivot.decide('release', 'users/c'), await pivot.decide('drop')]).toEqual([1, 1])
    peer.list.push(goEntry('c', 30))
    await pass()
    expect(new Set(peer.sent('POST'))).toEqual(new Set(['POST /pivot/users/c']))
    await pivot.stop()
    expect((await start()).status.withheld).toBe(0)
  })

  test('return by themselves if another node refills the leader', async () => {
    const { peer, pivot, store } = await restarted()
    peer.list.push(goEntry('a', 10), goEntry('c', 30))
    await pivot.pull(undefined)
    expect([pivot.status.withheld, (await store.list('users/*')).entries.length]).toEqual([0, 3])
  })
})

test.each([
  ['leader', LEADER, []],
  ['node', undefined, ['127.0.0.1:2']],
])(
  'the first counter beside a Go %s causes a warning, also after a restart',
  async (_, leader, extraNodes) => {
    const warn = vi.fn()
    const { env, store, peer, pivot, write, pass, start } = await scene(leader, {
      warn,
      extraNodes,
    })
    peer.take = () => ({ status: 400, body: '' })
    await write('users/a', '{"n":0}')
    expect(pivot.status.cannotMerge).toEqual([])
    const state = new State({ store, env })
    for (let n = 0; n < 2; n++) await state.patch('users/a', '{"n":1}', { form: 'add' })
    await pass()
    const warning = { code: 'SKERRY_PIVOT_CANNOT_MERGE' }
    expect([warn.mock.calls, pivot.status.cannotMerge]).toMatchObject([[[warning]], [warning]])
    await pivot.stop()
    const again = await start()
    expect(again.status.cannotMerge).toMatchObject([warning])
    await again.follow(LEADER, false)
    expect(again.status.cannotMerge).toHaveLength(extraNodes.length)
  },
)

test('a patch causes a warning only where merging was asked for', async () => {
  const { env, store, peer, pivot, write } = await scene(LEADER, { merge: ['users/b'] })
  peer.take = () => ({ status: 400, body: '' })
  await write(['users/a', 'users/b'], '{"n":0}')
  const warnings = []
  for (const path of ['users/a', 'users/b']) {
    await new State({ store, env }).patch(path, '{"n":1}')
    warnings.push(pivot.status.cannotMerge.length)
  }
  expect(warnings).toEqual([0, 1])
})

test('a leader that always has news is healthy once it answers again', async () => {
  const { peer, pivot, pass } = await scene(LEADER)
  peer.answer = () => Promise.reject(new Error('away'))
  await pass(30_000)
  const seen: boolean[] = []
  peer.answer = (line) => {
    if (!line.includes('activity')) return undefined
    const { healthy, failures } = pivot.status.leaders[0]!
    if (seen.push(healthy && failures === 0) < 3) void pivot.pull(undefined)
    return undefined
  }
  await pivot.pull(undefined).then(() => pass())
  expect(seen).toEqual([false, true, true])
})

const tally = (node: Server) => verdictOf(node.status(), String).tally

test('a registered Skerry node counts once', async () => {
  const { server } = (await Fleet.start({ nativeLink: true }, [{}, {}])).leader
  await becomes(() => server.pivot.status.nodes[0]?.healthy)
  await becomes(() => server.status().sync.links.length, 1)
  await becomes(() => tally(server), 'All 2 nodes are linked and in step.')
})

test('a Go leader counts once', async () => {
  const leader = await ScriptedPeer.start({ last: { users: 0 }, lists: { users: [] } })
  const node = await runningNode({ keys: ['users/*'], leader: leader.url })
  await becomes(() => node.pivot.status.leaders[0]?.healthy)
  expect(tally(node)).toBe('All 2 nodes are linked and in step.')
})
