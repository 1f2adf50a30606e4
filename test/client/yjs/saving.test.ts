import { expect, test, vi } from 'vitest'
import { system } from '../../../src/client/system.ts'
import { simulate } from '../../../src/sim/scenario.ts'
import type { Shop } from '../../../src/sim/tills/shop.ts'
import type { World } from '../../../src/sim/world.ts'
import { connected } from '../connected.ts'
import { NOWHERE } from '../offline/tablet.ts'
import { open } from './editor.ts'
import { GLOB, TextDevice, withNodes } from './model.ts'
import { LastingEngine } from '../offline/lasting.ts'

/** Plays a test in simulated time. The device has saved `a`, and a new device must read `ab` in the end. */
async function play(steps: (world: World, device: TextDevice, shop: Shop) => Promise<void>) {
  const scenario = withNodes(async (world, [shop]) => {
    const device = new TextDevice(world, shop!)
    await world.run(2000)
    device.text.insert(0, 'a')
    await world.run(2000)
    await steps(world, device, shop!)
    await world.run(20_000)
    const reader = new TextDevice(world, shop!)
    await world.run(2000)
    expect(reader.text.toJSON()).toBe('ab')
    expect(device.client.sync.state).toMatchObject({ pending: 0, refused: [], overruled: [] })
    for (const each of [device, reader]) each.kill()
  })
  expect((await simulate(scenario, 1)).violation).toBeUndefined()
}

test('an entry is sealed after an idle minute', () =>
  play(async (world, { text, client }) => {
    const watch = client.watch(GLOB)
    text.insert(1, 'b')
    await world.run(59_000)
    expect(watch.value).toMatchObject([{ data: { sealed: false } }])
    await world.run(3000)
    expect(watch.value).toMatchObject([{ data: { sealed: true } }])
  }))

test('an edit that a full device cannot store stays unsaved until there is room', () =>
  play(async (world, { text, provider, databases }) => {
    const failed = vi.fn()
    provider.on('error', failed)
    databases.quotaCharacters = 0
    text.insert(1, 'b')
    await world.run(2000)
    expect(failed).toHaveBeenCalledWith(expect.objectContaining({ code: 'SKERRY_STORAGE_FAILED' }))
    expect(provider.unsaved).toBe(true)
    databases.quotaCharacters = Infinity
  }))

test('an overruled edit is saved again after a reload', () =>
  play(async (world, device, { node }) => {
    const watch = device.client.watch(GLOB)
    device.network.cut(Infinity)
    device.text.insert(1, 'b')
    await world.run(2000)
    device.kill()
    for (const { path } of watch.value!) void node.state!.set(path, '"overwritten"')
    await world.run(1000)
    device.start()
  }))

test('a refused compaction is reported and dismissed', () =>
  play(async (world, { text, provider }, shop) => {
    void provider.compact()
    await world.run(1000)
    text.insert(1, 'b')
    shop.onDelivery = (_user, _path, data) => {
      if (data?.includes('"copy"')) shop.forbidden = 'articles/'
    }
    const failed = provider.compact().catch((error: unknown) => error)
    await world.run(1000)
    expect(await failed).toMatchObject({ status: 403 })
  }))

test('saves slow down as the outbox fills, and leave its last 3,000 places to other writes', async () => {
  const client = connected(NOWHERE, { offline: 'app', storage: async () => new LastingEngine() })
  const after = vi.fn((_delayMs: number) => () => undefined)
  const { type, save, provider, errors } = await open(client, { platform: { ...system, after } })
  const delayAt = async (pending: number) => {
    const length = pending - client.sync.state.pending
    await Promise.all(Array.from({ length }, () => client.push('sales/*', 1)))
    type('a')
    const [delayMs] = after.mock.lastCall!
    await provider.flush()
    return delayMs
  }
  expect([await delayAt(0), await delayAt(100), await delayAt(6990)]).toEqual([500, 700, 60_500])
  await Promise.allSettled(Array.from({ length: 20 }, () => save('b')))
  await expect(provider.flush()).rejects.toMatchObject({ code: 'SKERRY_DOCUMENT_UNSAVED' })
  expect([client.sync.state.pending, provider.unsaved]).toEqual([7000, true])
  expect(errors).toContain('SKERRY_DOCUMENT_UNSAVED')
  expect(await client.push('sales/*', 1)).toMatchObject({ outcome: 'pending' })
})
