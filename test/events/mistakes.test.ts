import { expect, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { runningNode } from '../server/running.ts'

test('a request that names its member unclearly does not decommission or remove the asked node', async () => {
  const node = await runningNode({ id: 'own', events: { replicationFactor: 1 } })
  await node.joined()
  const port = Number(new URL(node.url).port)
  await node.cluster.join({ id: 'other', address: '127.0.0.1', port, path: '/healthz' })
  for (const [route, body, code] of [
    ['events/decommission', 'id=gone', 'SKERRY_MEMBER_UNKNOWN'],
    ['events/decommission', '{"id":7}', 'SKERRY_REQUEST_INVALID'],
    ['events/decommission', '{"who":"other"}', 'SKERRY_CALL_MISTAKEN'],
    ['events/decommission?other', '', 'SKERRY_CALL_MISTAKEN'],
    ['cluster/leave?id=other', '{"id":"own"}', 'SKERRY_CALL_MISTAKEN'],
  ] as const) {
    const response = await fetch(`${node.url}/_skerry/${route}`, { method: 'POST', body })
    expect(await response.json(), `${route} ${body}`).toMatchObject({ code })
  }
  expect(node.cluster.members()).toHaveLength(2)
})

test('a node refuses an unknown option of a consumer or a repair, and a lossy batch', async () => {
  const { events } = await runningNode({ events: { replicationFactor: 1 } })
  const unknown = { since: '2026' } as never
  expect(() => events.consume('a', () => undefined, unknown)).toThrow('as a mistake')
  expect(() => events.consumeBatches('a', {} as never)).toThrow('as a mistake')
  await expect(events.repair(unknown)).rejects.toThrow('as a mistake')
  await expect(events.putMany([{ key: generateKey(), event: [NaN] }])).rejects.toThrow('is NaN')
})
