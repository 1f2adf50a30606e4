import { expect, onTestFinished, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { HttpTransport } from '../../src/events/http/transport.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { all, trio } from './trio.ts'

const OWN = { ids: ['a', 'b', 'c'], life: 'one', version: 5 }
const GROWN = { ids: [...OWN.ids, 'd', 'e'], life: 'one', version: 7 }

test.each([
  ['a later list', GROWN],
  ['the list of another registry', { ...GROWN, life: 'two', version: 1 }],
])('reads fail if a peer has %s with further members', async (_, list) => {
  const { coordinator, logs, key } = await trio()
  await coordinator.put(key(), 1)
  logs.a.memberList = OWN
  logs.b.memberList = list
  const incomplete = { code: 'SKERRY_EVENTS_INCOMPLETE' }
  await expect(coordinator.scan().next()).rejects.toThrow('d (not known here yet)')
  await expect(coordinator.get(key(1))).rejects.toMatchObject(incomplete)
  expect(await coordinator.getText(key())).toBe('1')
  expect(await all(coordinator.scan({ maxUnreachable: 2 }))).toHaveLength(1)
})

test.each([
  ['reports no members', undefined],
  ['still lists members that have left', { ...GROWN, version: 4 }],
  ['knows too few further members to hold an acknowledged event', { ...GROWN, ids: ['d'] }],
])('reads succeed if a peer %s', async (_, list) => {
  const { coordinator, logs, key } = await trio()
  await coordinator.put(key(), 1)
  logs.a.memberList = OWN
  logs.b.memberList = list
  expect(await all(coordinator.scan())).toHaveLength(1)
  expect(await coordinator.get(key(1))).toBeUndefined()
})

test('retention counts the members that only a peer knows as absent', async () => {
  const { coordinator, logs, key, pass } = await trio({ retention: 'PT1H' })
  await coordinator.put(key(), 1)
  logs.a.memberList = OWN
  logs.b.memberList = { ...GROWN, ids: ['d', 'e', 'f'] }
  for (const log of [logs.b, logs.c]) log.agreeToDrop(key(3_600_000))
  await pass(4 * 3_600_000, 600_000)
  expect(logs.a.oldest).toBe(key())
  logs.b.memberList = OWN
  await pass(60_000)
  expect(logs.a.oldest).toBeUndefined()
})

test('a node reports its members and its mark over HTTP', async () => {
  const node = await runningNode({ id: 'a', events: PATIENT_EVENTS, cluster: { slots: 8 } })
  await node.joined()
  await node.events.put(generateKey(), 1)
  const transport = new HttpTransport({ timeoutMs: 60_000 })
  onTestFinished(() => transport.close())
  const page = (since?: string) =>
    transport.range({ id: 'a', url: node.url }, { from: '', limit: 9, since })
  const { members, rows, mark } = await page('')
  expect([members?.ids, rows.length, (await page(mark)).rows]).toEqual([['a'], 1, []])
})
