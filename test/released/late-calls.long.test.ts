import { expect, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { readDelivery } from '../../src/state/writes/client-write.ts'
import { releasedBuild } from './builds.ts'
import { listening } from './stored.ts'

test("a linked node of 0.9.0 keeps the mark of a transaction's patch, and its own count covers a late call", async () => {
  const take = { run: () => [{ op: 'add', path: 'van', data: { valves: -2, pipes: -2 } }] }
  const ours = await listening(createServer({ port: 0, memory: true, actions: { 'take/*': take } }))
  const released = await releasedBuild('c1dcbf44')
  const old = await listening(released.createServer({ port: 0, memory: true, peers: [ours.url] }))
  async function expectInSync(data: object) {
    await expect.poll(async () => (await ours.state.get('van'))?.data).toEqual(data)
    const { version } = (await ours.state.get('van'))!
    await expect.poll(() => old.state.get('van')).toMatchObject({ data, version })
  }
  const { created: calledAt } = await ours.state.set('van', { valves: 30, pipes: 30 })
  await ours.state.transaction(() => [{ op: 'patch', path: 'van', data: { valves: 20 } }])
  await expectInSync({ valves: 20, pipes: 30 })
  await old.state.patch('van', { pipes: 28 })
  await expectInSync({ valves: 20, pipes: 28 })

  const call = `[{"kind":"set","path":"_skerry/call/take/1","data":{},"stamp":${calledAt}}]`
  expect(await ours.state.text.deliver('a'.repeat(32), readDelivery(call))).toEqual(['partly'])
  await expectInSync({ valves: 18, pipes: 28 })
})
