import { expect, test } from 'vitest'
import { amountOf } from '../../src/core/members/amount.ts'
import { paced } from '../../src/sync/link/paced.ts'
import { VirtualEnv } from '../../tools/testing/env.ts'
import { Loop, loopNode, put } from './loop.ts'

/** Gives an env time slices that begin only when the test says so. */
function sliced(env: VirtualEnv) {
  const waiting: (() => void)[] = []
  Object.assign(env, { nextSlice: () => new Promise<void>((resume) => waiting.push(resume)) })
  return async (): Promise<void> => {
    for (const resume of waiting.splice(0)) resume()
    await new Promise(setImmediate)
  }
}

/** Makes a paced listener that records the length of each frame. A frame takes 5 ms of virtual time. */
function scene() {
  const [env, heard, link] = [new VirtualEnv(), [] as (number | string)[], { isBusy: true }]
  const slice = sliced(env)
  const listener = paced(env, () => link.isBusy, {
    frame({ length }) {
      heard.push(length)
      env.advance(5)
    },
    closed: (reason) => heard.push(reason),
  })
  const send = (...lengths: number[]) => lengths.forEach((n) => listener.frame(new Uint8Array(n)))
  return { heard, link, slice, listener, send }
}

test('frames of a busy link go on in slices, and later ones do not overtake them', async () => {
  const { heard, link, slice, send } = scene()
  send(1, 2)
  link.isBusy = false
  send(3)
  expect(heard).toEqual([])
  await slice()
  expect(heard).toEqual([1, 2])
  await slice()
  send(4)
  expect(heard).toEqual([1, 2, 3, 4])
})

test('frames that wait are passed on before the end of their channel', () => {
  const { heard, listener, send } = scene()
  send(1, 2)
  listener.closed('gone')
  expect(heard).toEqual([1, 2, 'gone'])
})

test.each([
  [1024, 1],
  [4, 1024 * 1024],
])('at most %d frames of %d bytes wait', (count, length) => {
  const { heard, send } = scene()
  send(...Array<number>(count).fill(length))
  expect(heard).toEqual([])
  send(7)
  expect(heard).toEqual([length])
})

test.each(['leader', 'node'] as const)(
  'a value in parts goes on only in the slices of the %s, and small changes need none',
  async (side) => {
    const loop = new Loop()
    const leader = await loopNode(loop, 'leader', { partsFrom: 100 })
    const node = await loopNode(loop, 'node', { leader: 'leader' })
    await loop.settled()
    const slice = sliced({ leader, node }[side].env)
    await put(leader, 'stock', 3).then(() => loop.settled())
    expect((await node.store.read('stock'))?.data).toBe('3')
    await put(leader, 'photo', 'x'.repeat(1000)).then(() => loop.settled())
    let slices = 0
    for (; slices < 100 && !(await node.store.read('photo')); slices++)
      await slice().then(() => loop.settled())
    // The sender takes two slices to encode and hash the value.
    expect(slices).toBeGreaterThan(2)
    expect(slices).toBeLessThan(100)
  },
)

test('a wide merged entry is checked in a slice of its receiver', async () => {
  const loop = new Loop()
  const leader = await loopNode(loop, 'leader')
  const node = await loopNode(loop, 'node', { leader: 'leader' })
  const note = 'x'.repeat(40_000)
  await put(leader, 'stock', { n: 0, note }).then(() => loop.settled())
  const slice = sliced(node.env)
  const count = async () => (JSON.parse((await node.store.read('stock'))!.data!) as { n: number }).n
  const edit = () => new Map([['n', amountOf('1')!]])
  await leader.store.write([{ path: 'stock', edit, decide: () => JSON.stringify({ n: 1, note }) }])
  await loop.settled()
  expect(await count()).toBe(0)
  await slice().then(() => loop.settled())
  expect(await count()).toBe(1)
})
