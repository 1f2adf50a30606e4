import { expect, test } from 'vitest'
import { addArticles } from '../../../bench/lib/articles.ts'
import { runningNode } from '../../server/running.ts'
import { lineTo, tablet } from './tablet.ts'
import { expectSameAnswers, keep } from './keep-scene.ts'

test('a synced glob loads in pages, resumes after a disconnect, and then fetches only what differs', async () => {
  const node = await runningNode()
  await addArticles(node, 3000)
  const [line, device] = [await lineTo(node), tablet({ keep })]
  const first = await device.start(line)
  for await (const { loading } of first.sync.watch()) {
    if (loading && loading.loaded > 2000) break
  }
  line.cut()
  const { bytes } = device.line
  expect(first.sync.state).toMatchObject({ complete: false, loading: { total: 3000 } })
  expect((await (await device.start()).list('articles/*')).complete).toBe(false)
  expect((await device.visit(node)).sync.state).toMatchObject({
    complete: true,
    loading: undefined,
  })
  expect(device.line.bytes).toBeLessThan(bytes / 2)

  await device.start()
  for (let n = 0; n < 5; n++) {
    await node.state.patch(`articles/${n}`, { cents: 1 })
    await node.state.delete(`articles/${100 + n}`)
  }
  const rule = { waitFor: [], expired: 0n, keys: ['**'], linked: false }
  expect(await node.store.collect(rule)).toBe(5)
  await device.visit(node)
  expect(device.line.bytes).toBeLessThan(10_000)
  await expectSameAnswers(await device.start(), node)
})
