import { expect, onTestFinished, test } from 'vitest'
import { createCoordinator, openEventLog, openEngine } from '../../src/events.ts'
import type { Coordinator, PeerTransport } from '../../src/events.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { scratchDir } from '../cli/command.ts'
import { until } from '../support/redis-server.ts'

const FAST = { pollMs: 5, lateMs: 20 }
/** Keys of this day, in order. */
const keyOf = (number: number) =>
  keyAt(Date.now() - 60_000).slice(0, 18) + String(number).padStart(9, '0')

/** A node whose disk outlives it, and a peer that can be out of reach. */
function place() {
  const directory = scratchDir()
  const peer = new Map<string, string>()
  let isAway = false
  const transport: PeerTransport = {
    put: async (_, { key, text }) => void peer.set(key, text),
    get: async (_, key) => peer.get(key),
    range: async (_, { from, below = '~' }) => {
      if (isAway) throw new Error('out of reach')
      const rows = [...peer].filter(([key]) => key >= from && key < below).sort()
      return { rows, more: false }
    },
  }
  const open = async (): Promise<{ coordinator: Coordinator; close: () => Promise<void> }> => {
    const engines = [await openEngine(`${directory}/log`), await openEngine(`${directory}/hints`)]
    const log = await openEventLog(engines[0]!)
    const coordinator = createCoordinator(log, {
      ...{ id: 'n1', replicationFactor: 2, engine: engines[1], transport },
    })
    coordinator.addPeer({ id: 'n2' })
    let closed: Promise<void> | undefined
    const close = () =>
      (closed ??= (async () => {
        await coordinator.close()
        log.close()
        for (const engine of engines) await engine.close()
      })())
    onTestFinished(close)
    return { coordinator, close }
  }
  return { open, peer, away: (is: boolean) => (isAway = is) }
}

test('a consumer goes on where it stopped, each event once, and late ones too', async () => {
  const { open, peer, away } = place()
  const handled: string[] = []
  const first = await open()
  const keys = [keyOf(1), keyOf(2), keyOf(3), keyOf(4), keyOf(5), keyOf(6)]
  for (const at of [1, 3]) await first.coordinator.put(keys[at]!, at)
  const take = ({ key }: { key: string }) => handled.push(key)
  first.coordinator.consume('billing', take, FAST)
  expect(() => first.coordinator.consume('billing', take)).toThrow(/runs already/)
  await until(() => handled.length === 2, 'what was there')
  await first.coordinator.put(keys[4]!, 4)
  await until(() => handled.length === 3, 'a new one')
  await first.close()

  const second = await open()
  second.coordinator.consume('billing', take, FAST)
  // The other node has one that nobody else knew, from the time before.
  away(true)
  peer.set(keys[0]!, '0')
  await second.coordinator.put(keys[5]!, 5)
  await until(() => handled.length === 4, 'one after the restart')
  away(false)
  await until(() => handled.length === 5, 'the late one')
  expect(handled).toEqual([keys[1], keys[3], keys[4], keys[5], keys[0]])
  const others: string[] = []
  second.coordinator.consume('mail', ({ key }) => others.push(key), { ...FAST, from: keys[3] })
  await until(() => others.length === 3, 'another consumer')
  expect(others).toEqual([keys[3], keys[4], keys[5]])
  expect(handled).toHaveLength(5)
})

test('an event whose handler fails comes again, before the next one', async () => {
  const { coordinator } = await place().open()
  const errors: unknown[] = []
  coordinator.on('error', (error) => errors.push(error))
  await coordinator.put(keyOf(1), 'one')
  await coordinator.put(keyOf(2), 'two')
  const calls: unknown[] = []
  coordinator.consume(
    'billing',
    ({ event }) => {
      calls.push(event)
      if (calls.length === 1) throw new Error('the bank is closed')
    },
    FAST,
  )
  await until(() => calls.length === 3, 'all calls')
  expect(calls).toEqual(['one', 'one', 'two'])
  expect(errors).toEqual([expect.objectContaining({ message: 'the bank is closed' })])
})
