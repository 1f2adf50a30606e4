import { expect, test, vi } from 'vitest'
import { LeaderAddresses } from '../../src/sync/leader/addresses.ts'
import { refusalOf } from '../../src/sync/leader/refusal.ts'
import { FEATURES, type Message } from '../../src/sync/protocol/messages.ts'
import { readSecrets } from '../../src/sync/trust/secrets.ts'
import { alone, many } from './alone.ts'
import type { HandPeer } from './hand.ts'
import { loopNode } from './loop.ts'

const FOLLOWER = { features: [...FEATURES, 'relocation'] }

function answer(peer: HandPeer, refusal?: string): Message {
  return { kind: 'relocation-answer', stamp: peer.all('relocation').at(-1)!.stamp, refusal }
}

test('a leader announces its move to followers only, and the status lists those that are not forgotten', async () => {
  const { node, linked, loop } = await alone()
  await (await linked({ nodeId: 'gone', ...FOLLOWER })).hangUp()
  await node.sync.forget('gone')
  const peers = [await linked(FOLLOWER), await linked({ nodeId: 'equal' })]
  await expect(node.sync.leadership.announce('new:1', 'a b')).rejects.toThrow(/node/)
  await node.sync.leadership.announce('new:1', 'next').then(() => loop.settled())
  expect(peers.map((peer) => peer.all('relocation').length)).toEqual([1, 0])
  expect(node.sync.status().relocation).toEqual({
    ...{ url: 'new:1', node: 'next', sinceMs: Number(node.env.now() / 1_000_000n) },
    nodes: [{ node: 'peer', state: 'unaware' }],
  })
})

test('each new answer to an announced move is logged once, and is kept across restarts until the next announcement', async () => {
  const { node, linked, loop, told, start } = await alone()
  const peer = await linked(FOLLOWER)
  const states = async () => {
    const { sync } = await start(node.engine.copy())
    await sync.context.metadata.load()
    return [node.sync, sync].map((one) => one.status().relocation?.nodes[0])
  }
  await node.sync.leadership.announce('new:1').then(() => loop.settled())
  for (const refusal of [undefined, undefined, 'no TLS']) await peer.say(answer(peer, refusal))
  expect(told('relocation-known')).toMatchObject([{ refusal: undefined }, { refusal: 'no TLS' }])
  expect(await states()).toEqual(
    many(2, () => ({ node: 'peer', state: 'refuses', refusal: 'no TLS' })),
  )
  await node.sync.leadership.announce('newer:1')
  expect(await states()).toEqual(many(2, () => ({ node: 'peer', state: 'unaware' })))
})

test.each([
  ['takes', { secrets: () => readSecrets('s'.repeat(32)) }],
  ['refuses', {}],
])('a follower that %s a move logs it once, however often it links', async (_, trust) => {
  const { loop, node, pass, told } = await alone({ leader: 'office', ...trust })
  const office = await loopNode(loop, 'office', trust)
  await office.sync.leadership.announce('new')
  for (let links = 0; links < 2; links++) {
    loop.cut()
    loop.cut(false)
    await pass(60_000, [node, office])
  }
  expect([told('linked').length, told('relocation').length]).toEqual([2, 1])
})

test('a follower keeps eight announced addresses, until an operator configures others', async () => {
  const { store } = (await alone()).node
  const addresses = new LeaderAddresses(store, ['own'])
  const take = (url: string, linked: string) =>
    addresses.take({ kind: 'relocation', stamp: 1n, url, node: 'office' }, linked)
  for (let n = 0; n < 9; n++) await take(`h${n}`, `h${n - 1}`)
  expect(addresses.urls).toEqual([...many(8, (n) => `h${8 - n}`), 'own'])
  await take('own', 'h8')
  expect(['h8', 'own'].map((url) => addresses.nodeAt(url))).toEqual(['office', undefined])
  await addresses.name(['named'])
  expect(addresses).toMatchObject({ urls: ['named'], announced: undefined })
})

test.each([
  ['a withdrawn move', undefined, false, true],
  ['any host on a sealed link', 'https://new', true, true],
  ['a named host in capitals', 'https://OLD:2', false, true],
  ['a named IPv6 address', 'https://[::1]:2', false, true],
  ['another IPv6 address', 'https://[::2]', false, false],
])('a node with a token decides whether to follow a move, given %s', (_, to, sealed, follows) => {
  const named = ['https://old', 'https://[::1]']
  expect(refusalOf(to, 'https://old', named, { sealed, tokenHosts: [] }) === undefined).toBe(
    follows,
  )
})

test('a follower whose stored addresses are damaged dials the configured one', async () => {
  const dial = vi.fn((_url: string) => new Promise<never>(vi.fn()))
  const { loop, node, restart } = await alone({ leader: 'office', transport: { dial } })
  await node.store.saveNotes([{ name: 'leader', value: Uint8Array.of(1) }])
  dial.mockClear()
  await restart().then(() => loop.settled())
  expect(dial.mock.calls).toEqual([['office']])
})
