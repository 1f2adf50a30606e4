import { expect, onTestFinished, test, vi } from 'vitest'
import { Waker } from '../../src/sync/stream/waker.ts'
import type { Change } from '../../src/store/store.ts'
import { Loop, loopNode, put } from './loop.ts'

/** An office with five shops, each of which shares the prices and a key of its own. */
async function region() {
  const loop = new Loop()
  const office = await loopNode(loop, 'office')
  const shops = await Promise.all(
    [0, 1, 2, 3, 4].map((n) => {
      return loopNode(loop, `shop${n}`, { leader: 'office', keys: ['prices/*', `stock/${n}/*`] })
    }),
  )
  onTestFinished(
    async () => void (await Promise.all([office, ...shops].map(({ sync }) => sync.stop()))),
  )
  await loop.settled()
  const reads = vi.spyOn(office.store, 'changesAfter')
  const write = async (path: string) => {
    reads.mockClear()
    await put(office, path, 1)
    await loop.settled()
    const have = await Promise.all(shops.map(({ store }) => store.read(path)))
    return { from: reads.mock.calls.map(([seq]) => seq), have: have.filter(Boolean).length }
  }
  return { loop, office, shops, write, reads }
}

test('a write wakes only the links that share it, and they read nothing that came before', async () => {
  const { write } = await region()
  expect(await write('notes/1')).toEqual({ from: [], have: 0 })
  expect(await write('stock/3/tea')).toEqual({ from: [1], have: 1 })
  expect(await write('notes/2')).toEqual({ from: [], have: 0 })
  expect(await write('prices/tea')).toEqual({ from: [3, 3, 3, 3, 3], have: 5 })
})

test('a change does not wake the link that brought it', async () => {
  const { loop, office, shops, reads } = await region()
  await put(shops[3]!, 'prices/tea', 1)
  await loop.settled()
  expect(await office.store.read('prices/tea')).toMatchObject({ data: '1' })
  expect(reads).toHaveBeenCalledTimes(4)
})

test('a link that was not woken acknowledges the end of the feed when it is asked to', async () => {
  const { loop, office, write } = await region()
  await write('notes/1')
  const session = office.sync.context.admitted.get('shop0')!.session!
  expect(session.has(new Map(), 1)).toBe(false)
  session.ask(1)
  await loop.settled()
  expect(session.has(new Map(), 1)).toBe(true)
})

test('a link that was not woken has no lag, without a scan of the feed', async () => {
  const { office, write, reads } = await region()
  await write('notes/1')
  await office.sync.measureLag()
  const lags = office.sync.peers.flatMap(({ lag }) => lag)
  expect(lags).toMatchObject(Array(10).fill({ entries: 0, more: false }))
  expect(reads).not.toHaveBeenCalled()
})

test('a delete by glob wakes the link that shares it', async () => {
  const { loop, office, shops, write } = await region()
  await write('stock/3/tea')
  await office.store.deleteAll('stock/3/*', () => undefined)
  await loop.settled()
  expect(await shops[3]!.store.read('stock/3/tea')).toBeUndefined()
})

test('a commit that does not list all its changes wakes every stream, at the previous sequence number', () => {
  const waker = new Waker()
  const woken: string[] = []
  const add = (key: string) =>
    waker.add({ peer: key, wake: () => woken.push(`${key} ${waker.seq}`) }, [key])
  for (const key of ['a/*', 'b/*']) add(key)
  add('a/1')()
  const change = (seq: number) => ({ seq, entry: { path: 'a/1' } }) as Change
  waker.follow({ changes: [change(1)], seq: 1 })
  waker.follow({ changes: [], seq: 9 })
  waker.follow({ changes: [change(11)], seq: 11 })
  expect(woken).toEqual(['a/* 0', 'a/* 1', 'b/* 1', 'a/* 9', 'b/* 9'])
})
