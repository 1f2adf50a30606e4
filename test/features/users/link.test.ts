import { expect, test } from 'vitest'
import { Handout } from '../../../src/features/users/handout.ts'
import { StoredUserList } from '../../../src/features/users/stored-list.ts'
import { Parts, reaches } from '../../../src/features/users/places.ts'
import { Receiver } from '../../../src/features/users/receiver.ts'
import { isTlsOrLoopback } from '../../../src/features/users/server/lists.ts'
import { alone } from '../../sync/alone.ts'
import { Loop, loopNode } from '../../sync/loop.ts'

const LIST = { roles: { driver: [] }, people: [{ at: ['north/*'], roles: ['driver'] }] }

/** An office and a shop in simulated time. `lists` has each list that the shop was sent. */
async function linked({ isPrivate = true, isValid = true } = {}) {
  const loop = new Loop()
  const office = await loopNode(loop, 'office')
  const accept = office.sync.accept.bind(office.sync)
  office.sync.accept = (channel) => accept(channel, { place: 'north/depot' })
  const failed = () => undefined
  const parts = new Parts(LIST, office.env.hash)
  const source = { parts: () => parts, asOfMs: () => undefined, failed }
  const handout = office.sync.use(new Handout(office.sync.context, source))
  const shop = await loopNode(loop, 'shop', { leader: 'office' })
  const lists: string[] = []
  const stored = new StoredUserList(shop.store, shop.env.hash, (text) => {
    lists.push(text)
    if (!isValid) throw new Error('it has an unknown member')
  })
  const host = { stored, isPrivate: () => isPrivate, changed: () => undefined, failed }
  const receiver = shop.sync.use(new Receiver(shop.sync, host))
  const pass = async (seconds: number) => {
    for (let left = seconds; left > 0; left--) {
      for (const { env } of [office, shop]) env.advance(1000)
      await loop.settled()
    }
  }
  await pass(2)
  return { loop, handout, receiver, stored, lists, pass }
}

test('an unchanged list is not sent again on the next link, and ages only while there is none', async () => {
  const { loop, handout, receiver, stored, lists, pass } = await linked()
  loop.cut()
  // The silence of a dead line is noticed within this time, and does not count as being in sync.
  await pass(45)
  const [cutMs, shownMs] = [stored.asOfMs!, handout.followers[0]!.asOfMs!]
  expect(Math.abs(shownMs - cutMs)).toBeLessThan(2000)
  await pass(10)
  expect([receiver.isCurrent, stored.asOfMs, handout.followers[0]!.asOfMs]).toEqual([
    false,
    cutMs,
    shownMs,
  ])
  loop.cut(false)
  await pass(30)
  expect([receiver.isCurrent, lists.length]).toEqual([true, 1])
  expect(handout.followers[0]!.asOfMs).toBeGreaterThan(shownMs + 80_000)
})

test('no list travels on a plain link, and both sides say why', async () => {
  const { handout, receiver, lists } = await linked({ isPrivate: false })
  expect(lists).toEqual([])
  expect(receiver.fault).toContain('not encrypted')
  expect(handout.followers).toMatchObject([{ outdated: true, fault: receiver.fault }])
})

test('a user list that the follower cannot accept is sent once, and the leader learns why', async () => {
  const { handout, receiver, lists } = await linked({ isValid: false })
  expect([lists.length, receiver.isCurrent]).toEqual([1, false])
  expect(handout.followers).toMatchObject([
    { outdated: true, fault: 'the list was not taken: it has an unknown member' },
  ])
})

test('a list from a peer that is not the leader ends its link, and is not accepted', async () => {
  const { node, linked } = await alone()
  const lists: string[] = []
  const stored = new StoredUserList(node.store, node.env.hash, (text) => void lists.push(text))
  const nothing = () => undefined
  node.sync.use(
    new Receiver(node.sync, { stored, isPrivate: () => true, changed: nothing, failed: nothing }),
  )
  const peer = await linked()
  await peer.say({ kind: 'people', digest: 'd', list: '{}', ageMs: undefined, fault: undefined })
  expect([peer.bye, lists]).toEqual(['SKERRY_LINK_PROTOCOL', []])
})

test.each([
  ['north/*', 'north/depot', true],
  ['north/*', 'north', true],
  ['north/*', 'north/depot/till', false],
  ['north', 'north/depot', false],
  ['north/**', 'north/depot/till', true],
  ['north/depot', 'north/depot-2', false],
  ['north/*', '**', false],
  ['**', '**', true],
])('a record for %s reaches the place %s: %s', (pattern, place, expected) => {
  expect(reaches(pattern, place)).toBe(expected)
})

test.each([
  ['https://office.example', true],
  ['wss://office.example', true],
  ['127.0.0.1:8800', true],
  ['http://[::1]:8800', true],
  ['http://office.example', false],
  ['192.0.2.1:8800', false],
])('the address %s is private without a secret: %s', (address, expected) => {
  expect(isTlsOrLoopback(address)).toBe(expected)
})
