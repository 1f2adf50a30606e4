import { expect, test } from 'vitest'
import { alone } from './alone.ts'
import { Loop, loopNode, put } from './loop.ts'

const about = () => ({ version: '1', findings: [] })

test('an inquiry ends only once a write of one shop is at a shop of another region', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  const start = (id: string, leader: string) => loopNode(loop, id, { leader, about })
  for (const region of ['north', 'south']) await start(region, 'office')
  const [ayr, rye] = [await start('ayr', 'north'), await start('rye', 'south')]
  await loop.settled()
  await put(ayr, 'stock/lamp', 1)
  expect(await office.sync.inquiries.askAll()).toEqual([])
  expect(rye.store.readNow('stock/lamp')?.data).toBe('1')
  // No time has passed, so only the answers can have brought these reports.
  expect(office.sync.fleet.reports.map(({ id }) => id).sort()).toEqual([
    'ayr',
    'north',
    'office',
    'rye',
    'south',
  ])
})

test.each(['silent', 'gone', 'behind'])('a peer that is %s is not confirmed', async (how) => {
  const { loop, node, inStep, hold } = await alone({ about })
  const peer = await inStep()
  const asked = node.sync.inquiries.askAll()
  await loop.settled()
  const { id } = peer.all('inquiry')[0]!
  if (how === 'silent') await hold(4000)
  else if (how === 'gone') await peer.hangUp()
  else await peer.say({ kind: 'inquiry-answer', id, inStep: false, onlyHere: 'null' })
  expect(await asked).toEqual(['peer'])
})

test('a node that links while the others are asked is not confirmed', async () => {
  const { node, inStep } = await alone({ about })
  const unconfirmed = await node.sync.inquire()
  await inStep()
  expect(unconfirmed()).toEqual(['peer'])
})

test('a metered link is asked once in ten minutes', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { about })
  await loopNode(loop, 'shop', { leader: 'office', metered: true, about })
  await loop.settled()
  const cost = async () => {
    const before = loop.bytes
    await office.sync.inquiries.askAll()
    return loop.bytes - before
  }
  expect([(await cost()) > 0, await cost()]).toEqual([true, 0])
})
