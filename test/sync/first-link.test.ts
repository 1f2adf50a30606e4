import { expect, test } from 'vitest'
import { MemoryEngine } from '../../src/store/memory.ts'
import { Loop, loopNode } from './loop.ts'

test.each([
  ['sales/1', { reached: true, committed: ['shop', 'office'], missing: [] }],
  ['notes/1', { reached: true, committed: ['shop'], missing: [] }],
])(
  'a write of %s at ALL before the first link is answered once its replicas have it',
  async (path, answer) => {
    const loop = new Loop()
    const disk = () => Object.assign(new MemoryEngine(), { durable: true })
    const office = await loopNode(loop, 'office', { engine: disk(), keys: ['sales/*'] })
    loop.serve('address', office.sync)
    loop.cut()
    const shop = await loopNode(loop, 'shop', { engine: disk(), leader: 'address' })
    const place = await shop.sync.reserve({ level: 'ALL', timeoutMs: 60_000 })
    const [written] = await shop.store.write([{ path, decide: () => '1' }])
    const answers: unknown[] = []
    void place.wait(new Map([[path, written!.seq]])).then((one) => answers.push(one))
    await loop.settled()
    expect(answers).toEqual([])
    loop.cut(false)
    shop.env.advance(1000)
    await loop.settled()
    expect(answers).toEqual([answer])
    expect((await office.store.read('sales/1'))?.data).toBe(path === 'sales/1' ? '1' : undefined)
  },
)
