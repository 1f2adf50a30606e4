import { once } from 'node:events'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { requestJson, watchRequest } from '../../src/core/protocol/requests.ts'
import { Watcher } from '../../src/sim/watcher.ts'
import { HurriedEnv } from '../budget/hurried.ts'
import { runningNode } from '../server/running.ts'
import { runCount } from '../support/tiers.ts'
import { scene } from './scene.ts'

const range = (length: number) => Array.from({ length }, (_, n) => n)
const LONG = JSON.stringify('x'.repeat(2000))

/** A list with a long entry, so that its changes are patches, in a state that pauses wherever it can. */
async function crowded() {
  const { state, store } = await scene({ env: new HurriedEnv() })
  const write = (path: string, data: string | null) => store.write([{ path, decide: () => data }])
  const watch = (caller: string, watcher = new Watcher(), pattern = 'a/*') => {
    const own = state.watch(pattern, Object.assign(watcher, { caller }), watcher.version)
    return Object.assign(watcher, { own })
  }
  await write('a/long', LONG)
  const hers = range(100).map(() => watch('eve'))
  await Promise.all(hers.map((watcher) => watcher.frames(1)))
  return { write, watch, hers }
}

const countWith = (watchers: readonly Watcher[], frames: number) =>
  watchers.filter(({ texts }) => texts.length === frames).length

test("neither a write nor another caller waits for one caller's many subscriptions of a list", async () => {
  const { write, watch, hers } = await crowded()
  const his = watch('bob')
  await write('a/1', '1')
  expect(his.texts).toHaveLength(2)
  expect(countWith(hers, 1)).toBeGreaterThan(20)
  await write('a/2', '2')
  await Promise.all(hers.map((watcher) => watcher.frames(3)))
  for (const { texts } of hers) expect(texts).toEqual(his.texts)
})

test('patches that would be longer than the list give way to a snapshot', async () => {
  const { write, hers } = await crowded()
  const last = hers.at(-1)!
  for (const n of range(8)) await write('a/1', JSON.stringify(`${n}`.repeat(30_000)))
  await expect.poll(() => last.version).toBe(hers[0]!.version)
  expect(last.texts.length).toBeLessThan(hers[0]!.texts.length)
  expect(last.copy).toEqual(hers[0]!.copy)
})

test('each subscriber of a crowd gets each value of an entry', async () => {
  const { write, watch } = await crowded()
  const hers = range(100).map(() => watch('eve', new Watcher(), 'a/1'))
  await Promise.all(hers.map((watcher) => watcher.frames(1)))
  for (const n of range(8)) await write('a/1', `${n}`)
  await expect.poll(() => hers.at(-1)!.version).toBe(hers[0]!.version)
  expect(countWith(hers, 9)).toBe(100)
})

test("the answer to a write follows its patch, also for a client in its caller's crowd", async () => {
  const node = await runningNode()
  const socket = new WebSocket(`${node.url}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.terminate())
  await once(socket, 'message')
  let received = ''
  socket.on('message', (data: Buffer) => (received += data.toString()))
  const count = (text: string) => received.split(text).length - 1
  for (const n of range(100)) socket.send(requestJson(n + 1, watchRequest('a/*')))
  await expect.poll(() => count('"snapshot"')).toBe(100)
  socket.send(JSON.stringify({ id: 999, op: 'set', path: 'a/1', data: 'news' }))
  await expect.poll(() => count('"snapshot"')).toBe(200)
  await expect.poll(() => received).toContain('999\n')
  expect(received.slice(received.lastIndexOf('999\n'))).not.toContain('"snapshot"')
})

test('however a crowd joins, returns and stalls, each patch follows the one before', async () => {
  const step = fc.oneof(
    fc.record({ at: fc.nat(3), data: fc.constantFrom('1', '2', LONG, null) }),
    fc.record({ does: fc.constantFrom('join', 'return', 'stall', 'drain'), who: fc.nat(99) }),
  )
  const property = fc.property(fc.array(step, { maxLength: 30 }), async (steps) => {
    const { write, watch, hers } = await crowded()
    const drain = (watcher: (typeof hers)[number]): void => {
      watcher.bufferedBytes = 0
      watcher.own.drained()
    }
    for (const each of steps) {
      if ('at' in each) {
        await write(`a/${each.at}`, each.data)
        continue
      }
      const watcher = hers[each.who]!
      if (each.does === 'join') hers.push(watch('eve'))
      else if (each.does === 'stall') watcher.bufferedBytes = 2e6
      else if (each.does === 'drain') drain(watcher)
      else {
        watcher.own.close()
        hers[each.who] = watch('eve', watcher.successor())
      }
    }
    hers.forEach(drain)
    const { version, copy } = watch('bob')
    const isDone = (watcher: Watcher) => watcher.reason ?? watcher.version === version
    await expect.poll(() => hers.every(isDone), { interval: 1 }).toBe(true)
    for (const watcher of hers) expect([watcher.reason, watcher.copy]).toEqual([undefined, copy])
  })
  await fc.assert(property, { numRuns: runCount(10, { soak: 1000 }) })
})
