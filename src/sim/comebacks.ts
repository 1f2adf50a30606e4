import type { Scenario } from './scenario.ts'
import { Script } from './script.ts'

/** Limit on a node's connection attempts in one hour. It allows ten quick retries, and then one every 15 seconds. */
const MAX_DIALS = 10 + 3600 / 15

export const flapping: Scenario = {
  name: 'flapping',
  summary: 'a node whose links all break within seconds dials a bounded number of times an hour',
  run: async (world) => {
    let dials = 0
    const script = new Script(world, {
      size: 2,
      sync: ({ transport, ...options }) => {
        const dial = (url: string) => {
          if (++dials > MAX_DIALS) world.fail('dials', `more than ${MAX_DIALS} within an hour`)
          return transport.dial(url)
        }
        return { ...options, transport: { dial } }
      },
    })
    await script.put(script.leader, 'users/u1', 1)
    while (world.nowMs < 3_600_000) {
      await world.run(world.random.within([1000, 5000]))
      script.cluster.network.reset('n0', 'n1')
    }
    await script.finish()
  },
}

export const unforgotten: Scenario = {
  name: 'unforgotten',
  summary:
    'a node that was linked after it was forgotten counts again, whatever others heard before',
  run: async (world) => {
    const script = new Script(world)
    const [office, shop, witness] = [script.leader, script.node(1), script.node(2)]
    await script.settle()
    for (const step of [
      () => script.stop(shop),
      () => script.forget(office, shop),
      () => script.stop(witness),
      () => script.start(shop),
      () => script.stop(shop),
      () => script.start(witness),
    ]) {
      await step()
      await world.run(world.random.within([2000, 20_000]))
    }
    if (office.status!.peers.find(({ peer }) => peer === shop.id)?.forgotten !== false) {
      world.fail('forgotten', `${office.name} has forgotten ${shop.name} again`)
    }
    await script.start(shop)
    await script.finish()
  },
}
