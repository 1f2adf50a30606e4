import { expect, test } from 'vitest'
import { refusalOf } from '../../src/sync/leader/refusal.ts'
import type { SyncEvent } from '../../src/sync/event.ts'
import type { SyncOptions } from '../../src/sync/options.ts'
import { readSecrets } from '../../src/sync/trust/secrets.ts'
import { disk } from './absence.ts'
import { HandPeer } from './hand.ts'
import { Loop, type LoopNode, loopNode, put } from './loop.ts'

const secrets = readSecrets('a secret that the nodes of a fleet share')
const sealed = { secrets: () => secrets }

/** Lets time pass for all. */
async function pass(loop: Loop, ms: number, nodes: readonly LoopNode[]): Promise<void> {
  for (let passed = 0; passed < ms; passed += 5000) {
    for (const { env } of nodes) env.advance(5000)
    await loop.settled()
  }
}

/** An office at `old`, and shops that follow it, all with disks. */
async function openFleet(options: Partial<SyncOptions>, ...names: string[]) {
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { ...options, engine: disk() })
  loop.serve('old', office.sync)
  const below = { ...options, leader: 'old' }
  const shops = await Promise.all(
    names.map((name) => loopNode(loop, name, { ...below, engine: disk() })),
  )
  await pass(loop, 10_000, [office, ...shops])
  return { loop, office, shops, below }
}

/** The node stops, and starts again with what its disk has. */
async function restart(loop: Loop, node: LoopNode, options: Partial<SyncOptions>) {
  await node.sync.stop()
  await node.store.close()
  return loopNode(loop, node.store.nodeId, { ...options, engine: node.engine })
}

const linkedAt = ({ sync }: LoopNode) => sync.status().links.map(({ url, open }) => open && url)
const knowing = ({ sync }: LoopNode) =>
  sync.status().relocation?.nodes.map(({ node, state }) => `${node} ${state}`)

test('a leader announces its new address to followers at once or at their next link, and across restarts', async () => {
  const { loop, office, shops, below } = await openFleet(sealed, 'shop1', 'shop22')
  const [shop1, shop2] = shops as [LoopNode, LoopNode]
  await shop2.sync.stop()
  await office.sync.leadership.announce('new')
  await pass(loop, 5000, [office, shop1])
  expect(knowing(office)).toEqual(['shop1 knows', 'shop22 unaware'])
  expect(shop1.sync.status().leader).toEqual({ addresses: ['new', 'old'], told: 'new' })
  expect(linkedAt(shop1)).toEqual(['old'])

  const again = await restart(loop, office, { ...sealed })
  loop.serve('old', again.sync)
  const late = await restart(loop, shop2, below)
  await pass(loop, 60_000, [again, shop1, late])
  expect(knowing(again)).toEqual(['shop1 knows', 'shop22 knows'])

  const started = await restart(loop, shop1, below)
  const moved = await restart(loop, again, { ...sealed })
  loop.serve('new', moved.sync)
  loop.serve('old', again.sync)
  await pass(loop, 60_000, [moved, started, late])
  expect([linkedAt(started), linkedAt(late)]).toEqual([['new'], ['new']])
  await put(moved, 'prices/1', 1)
  await pass(loop, 5000, [moved, started, late])
  expect((await late.store.read('prices/1'))?.data).toBe('1')
})

test('a mistyped new address strands no follower, even if another node answers there, and can be withdrawn', async () => {
  const { loop, office, shops } = await openFleet(sealed, 'shop1', 'shop22')
  const nodes = [office, ...shops]
  for (const wrong of ['nowhere', 'shop22']) {
    await office.sync.leadership.announce(wrong)
    await pass(loop, 5000, nodes)
    loop.cut()
    loop.cut(false)
    await pass(loop, 60_000, nodes)
    expect(shops.map(linkedAt)).toEqual([['old'], ['old']])
    expect(shops[0]!.sync.status().leader?.addresses[0]).toBe(wrong)
  }
  await office.sync.leadership.withdraw()
  await pass(loop, 5000, nodes)
  expect(shops[0]!.sync.status().leader).toEqual({ addresses: ['old'], told: undefined })
  expect(office.sync.status().relocation).toBeUndefined()
})

test('a follower keeps a withdrawn address if that is where it reaches the leader', async () => {
  const { loop, office, shops } = await openFleet(sealed, 'shop1')
  await office.sync.leadership.announce('new')
  await pass(loop, 5000, [office, ...shops])
  loop.serve('new', office.sync)
  loop.cut()
  loop.cut(false)
  await pass(loop, 60_000, [office, ...shops])
  expect(linkedAt(shops[0]!)).toEqual(['new'])
  await office.sync.leadership.withdraw()
  await pass(loop, 5000, [office, ...shops])
  expect(shops[0]!.sync.status().leader?.addresses).toEqual(['new', 'old'])
  await office.sync.leadership.announce('newer')
  await pass(loop, 5000, [office, ...shops])
  expect(shops[0]!.sync.status().leader?.addresses).toEqual(['newer', 'new', 'old'])
})

test('a leader may return under another id if it has announced that', async () => {
  const { loop, office, shops } = await openFleet(sealed, 'shop1')
  await office.sync.leadership.announce('new', 'office2')
  await pass(loop, 5000, [office, ...shops])
  const next = await loopNode(loop, 'office2', { ...sealed, engine: disk() })
  loop.serve('new', next.sync)
  await office.sync.stop()
  await pass(loop, 60_000, [next, ...shops])
  expect(linkedAt(shops[0]!)).toEqual(['new'])
})

test.each<[string, string, string, Partial<SyncOptions>]>([
  ['over a link that proves nobody', 'old', 'new', {}],
  ['to an address without TLS', 'https://old', 'http://new', sealed],
  ['to a host that may not get its token', 'https://old', 'https://new', { tokenHosts: [] }],
])(
  'a node does not follow its leader %s, and both sides report it',
  async (_, from, to, options) => {
    const events: SyncEvent[] = []
    const onEvent = (event: SyncEvent): void => void events.push(event)
    const loop = new Loop()
    const office = await loopNode(loop, 'office', { ...options, engine: disk(), onEvent })
    loop.serve(from, office.sync)
    const shop = await loopNode(loop, 'shop', { ...options, leader: from, engine: disk(), onEvent })
    await pass(loop, 5000, [office, shop])
    await office.sync.leadership.announce(to)
    await pass(loop, 5000, [office, shop])
    expect(shop.sync.status().leader?.addresses).toEqual([from])
    expect(knowing(office)).toEqual(['shop refuses'])
    const refusal = expect.stringContaining('SKERRY_RELOCATION_REFUSED') as string
    expect(events.filter(({ type }) => type.startsWith('relocation'))).toEqual([
      { type: 'relocation', peer: 'office', url: to, refusal },
      { type: 'relocation-known', peer: 'shop', url: to, refusal },
    ])
  },
)

test('a token may be sent to additional hosts that the operator has listed', async () => {
  const options = { tokenHosts: ['*.example.com'] }
  const loop = new Loop()
  const office = await loopNode(loop, 'office', { ...options, engine: disk() })
  loop.serve('https://old', office.sync)
  const shop = await loopNode(loop, 'shop', { ...options, leader: 'https://old', engine: disk() })
  await pass(loop, 5000, [office, shop])
  const taken: string[] = []
  for (const to of ['https://a.example.com', 'https://a.example.com.test', 'https://old:81']) {
    await office.sync.leadership.announce(to)
    await pass(loop, 5000, [office, shop])
    taken.push(shop.sync.status().leader!.addresses[0]!)
  }
  expect(taken).toEqual(['https://a.example.com', 'https://a.example.com', 'https://old:81'])
})

test("a follower's leader addresses change without a restart, and apply until it is started with different ones", async () => {
  const { loop, office, shops, below } = await openFleet(sealed, 'shop1')
  const [shop] = shops as [LoopNode]
  loop.serve('new', office.sync)
  await shop.sync.leadership.readdress(['new', 'newer'])
  await pass(loop, 10_000, [office, shop])
  expect(linkedAt(shop)).toEqual(['new'])

  const again = await restart(loop, shop, below)
  await pass(loop, 10_000, [office, again])
  expect(linkedAt(again)).toEqual(['new'])
  expect(again.sync.status().leader?.addresses).toEqual(['new', 'newer'])

  const other = await restart(loop, again, { ...below, leader: 'office' })
  await pass(loop, 10_000, [office, other])
  expect(linkedAt(other)).toEqual(['office'])
  const back = await restart(loop, other, below)
  await pass(loop, 10_000, [office, back])
  expect(linkedAt(back)).toEqual(['old'])
  await expect(office.sync.leadership.readdress(['new'])).rejects.toThrow(/follows no leader/)
})

test("only a node's leader can announce a new leader address to it", async () => {
  const { loop, office, shops } = await openFleet(sealed, 'shop1')
  const plain = await loopNode(loop, 'plain', { leader: 'old' })
  const peer = new HandPeer(loop, plain)
  await peer.shakeHands()
  await peer.say({ kind: 'relocation', stamp: 1n, url: 'new', node: 'peer' })
  expect(peer.bye).toBe('SKERRY_RELOCATION_REFUSED')
  expect(plain.sync.status().leader?.addresses).toEqual(['old'])

  await shops[0]!.sync.leadership.announce('new')
  await pass(loop, 5000, [office, ...shops])
  expect(office.sync.status().leader).toBeUndefined()
  expect(linkedAt(shops[0]!)).toEqual(['old'])
})

test.each(['', 'ftp://office', 'https://office?x'])(
  '%j is refused as the address of a move',
  async (url) => {
    const { office, shops } = await openFleet(sealed, 'shop1')
    await expect(office.sync.leadership.announce(url)).rejects.toThrow(/movesTo/)
    await expect(shops[0]!.sync.leadership.readdress([url])).rejects.toThrow(/addresses/)
  },
)

test('a token is sent to subdomains of an allowed domain, but not to hosts that only share its suffix', () => {
  const trust = { sealed: false, tokenHosts: ['*.example.com'] }
  const why = (to: string) => refusalOf(to, 'https://office.example.com', [], trust)
  expect(why('https://shop.example.com')).toBeUndefined()
  expect(why('https://evilexample.com')).toContain("it may not get this node's token")
})
