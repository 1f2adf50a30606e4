import { expect, test } from 'vitest'
import { decodeFrame } from '../../../../src/sim/frames.ts'
import { MemoryEngine } from '../../../../src/store/memory.ts'
import { entry, many } from '../../alone.ts'
import { Chain } from '../../chain.ts'

test('one recovery fetches more entries than a report lists, also after a disconnect', async () => {
  const chain = await Chain.open()
  const entries = many(11_000, (n) => entry(`prices/${n}`, '1', 'office'))
  await chain.office.store.merge(entries, { peer: '' }).then(() => chain.pass())
  await chain.startOffice(new MemoryEngine())
  expect(chain.surplus).toBe(11_003)
  const plan = await chain.office.sync.recover({ from: 'shop', dryRun: true })
  expect([plan.counts.added, plan.changes.length]).toEqual([11_003, 10_000])

  let requests = 0
  chain.loop.watcher = (frame) => {
    if (decodeFrame(frame).message.kind === 'recover' && ++requests === 12)
      void chain.shop.sync.stop()
  }
  await expect(chain.office.sync.recover({ from: 'shop' })).rejects.toMatchObject({
    code: 'SKERRY_LINK_CLOSED',
  })
  await chain.startShop(chain.shop.engine.copy())
  await chain.office.sync.recover({ from: 'shop' })
  await chain.pass()
  expect([(await chain.office.store.list('prices/*')).entries.length, chain.surplus]).toEqual([
    11_003,
    undefined,
  ])
})
