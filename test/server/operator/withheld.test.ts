import { expect, test } from 'vitest'
import { ran } from '../../cli/scripted.ts'
import { failure, runningNode } from '../running.ts'
import { numbered, withhold } from '../withheld.ts'

test('a page of withheld versions has the GC horizons of its paths only, and links to a next page only if it is full', async () => {
  const node = await runningNode()
  await withhold(node, numbered('a', 1000))
  await node.store.raiseHorizons([{ key: 'b/*', stamp: 2000n }])
  const page = async (query: string) => (await fetch(`${node.url}/_skerry/withheld${query}`)).json()
  expect(await page('')).toMatchObject({ next: 'a/999', horizons: [{ key: '**', stamp: 1000 }] })
  expect(await page('?after=a/0')).not.toHaveProperty('next')
  expect(await page('?after=a/999')).toEqual({ count: 1000, withheld: [] })
  const body = JSON.stringify({ drop: Array(1000).fill('a/1') })
  const answer = await fetch(`${node.url}/_skerry/withheld`, { method: 'POST', body })
  expect(await answer.json()).toEqual({ released: 0, dropped: 1 })
})

test.each([
  ['after=a//b', 'PATH_INVALID'],
  ['after=a&after=b', 'RANGE_INVALID'],
])('withheld versions with %s are refused', async (query, code) => {
  const answer = await fetch(`${(await runningNode()).url}/_skerry/withheld?${query}`)
  expect(await failure(answer)).toEqual({ status: 400, code: `SKERRY_${code}` })
})

test('skerry forget sends the node id to the server, and prints a confirmation', async () => {
  expect(await ran('forget north', {})).toMatchObject({
    asked: ['POST /_skerry/forget {"node":"north"}'],
    lines: ['north is forgotten. Nothing waits for it any more.'],
  })
})

test('withheld --from spares a named path that another node brought, and says nothing of an empty page in JSON', async () => {
  const withheld = [{ path: 'a', peer: 'south', data: 1, created: 2e9, updated: 0 }]
  const { asked, stderr } = await ran('withheld --drop a --from north', { withheld })
  expect([asked, stderr]).toEqual([
    ['GET /_skerry/withheld'],
    expect.stringMatching(/WITHHELD_UNKNOWN.*north/),
  ])
  expect(await ran('withheld', { withheld })).toMatchObject({
    lines: ['a | south | 1 | 1970-01-01T00:00:02.000Z'],
    stderr: '',
  })
  expect(await ran('withheld --json', {})).toMatchObject({ lines: ['{}'], stderr: '' })
})

test('a node that is given new addresses of its leader dials them, and returns them', async () => {
  const [old, moved] = [await runningNode({ id: 'office' }), await runningNode({ id: 'office' })]
  const { url: leader } = old
  await old.close()
  const node = await runningNode({ leader })
  const say = (addresses: unknown[]) =>
    fetch(`${node.url}/_skerry/leader`, { method: 'POST', body: JSON.stringify({ addresses }) })
  expect((await failure(await say([7]))).code).toBe('SKERRY_REQUEST_INVALID')
  expect(await (await say([moved.url])).json()).toMatchObject({
    leader: { addresses: [moved.url] },
  })
})
