import { expect, onTestFinished, test, vi } from 'vitest'
import { system } from '../../../src/client/system.ts'
import { NS_PER_MS } from '../../../src/core/env.ts'
import { tokenOf } from '../../features/users/fleet.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { tablet } from './tablet.ts'

class WrongEnv extends ManualEnv {
  aheadMin = 0

  override now(): bigint {
    return super.now() + BigInt(this.aheadMin * 60_000) * NS_PER_MS
  }
}

const CASES = [120, -120].flatMap((min) => ['ada', 'bob'].map((user) => [min, user] as const))

test.each(CASES)(
  "Ada's offline writes keep their real order after a clock error of %i min, if %s delivers them",
  async (aheadMin, user) => {
    const [env, right] = [new WrongEnv(), new ManualEnv()]
    const clock = vi
      .spyOn(system, 'nowMs')
      .mockImplementation(() => Number(right.now() / NS_PER_MS))
    onTestFinished(() => clock.mockRestore())
    const pass = (ms = 120_000) => [env, right].forEach((each) => each.advance(ms))
    const all = [{ verbs: ['read', 'write'] }]
    const shop = await runningNode({ tokenFile: await tokenFileOf({ ada: all, bob: all }) }, env)
    const office = await runningNode({ id: 'office' }, right)
    const paths = ['before', 'after']
    const pull = async () => {
      for (const path of paths)
        await shop.store.merge([(await office.store.newest(path))!], { peer: 'office' })
    }
    for (const path of paths) await office.state.set(path, { price: 0, left: 0 })
    await pull()
    pass(86_400_000)
    env.aheadMin = aheadMin
    const device = tablet({ device: true })
    await (await device.visit(shop, { token: tokenOf('ada') })).set('sales/1', 1)
    const offline = await device.start(undefined, { token: tokenOf('ada') })
    const edit = async (path: string) => {
      await offline.patch(path, { price: 111 })
      await offline.add(path, { left: -1 })
    }
    await edit('before')
    pass()
    for (const path of paths) await office.state.patch(path, { price: 222, left: 50 })
    pass()
    await edit('after')
    pass()
    env.aheadMin = 0
    await shop.store.restamp()
    await pull()

    await device.visit(shop, { token: tokenOf(user) })
    expect((await shop.state.get('before'))?.data).toEqual({ price: 222, left: 50 })
    expect((await shop.state.get('after'))?.data).toEqual({ price: 111, left: 49 })
  },
)

test.each([
  ['is still fast', 3_600_000],
  ['is right again', 0],
])("writes of several users keep their order if the device's clock %s", async (_, finalLeadMs) => {
  const env = new ManualEnv()
  let leadMs = 0
  const clock = vi
    .spyOn(system, 'nowMs')
    .mockImplementation(() => Number(env.now() / NS_PER_MS) + leadMs)
  onTestFinished(() => clock.mockRestore())
  const all = [{ verbs: ['read', 'write'] }]
  const tokenFile = await tokenFileOf({ ada: all, bob: all, eve: all })
  const shop = await runningNode({ tokenFile }, env)
  const device = tablet({ device: true })
  for (const user of ['ada', 'bob']) await device.visit(shop, { token: tokenOf(user) })
  leadMs = 3_600_000
  for (const [user, path] of [
    ['ada', 'first'],
    ['bob', 'first'],
    ['bob', 'second'],
    ['ada', 'second'],
  ] as const) {
    env.advance(120_000)
    await (await device.start(undefined, { token: tokenOf(user) })).set(path, user)
  }
  env.advance(120_000)
  await shop.state.set('third', 'office')
  // The taker has read a version that is later than all these writes.
  await (await device.visit(shop, { token: tokenOf('eve'), device: false })).get('third')
  env.advance(120_000)
  leadMs = finalLeadMs

  await device.visit(shop, { token: tokenOf('eve') })
  expect((await shop.state.get('first'))?.data).toBe('bob')
  expect((await shop.state.get('second'))?.data).toBe('ada')
})
