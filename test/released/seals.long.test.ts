import { join } from 'node:path'
import { expect, test } from 'vitest'
import expected from './c1dcbf44/expected.json' with { type: 'json' }
import { DEVICE, startGarage } from './c1dcbf44/garage.ts'
import { ask, copyDevice, restore, unpack } from './c1dcbf44/setup.ts'
import { dataAt } from './stored.ts'

// Opens what 0.9.0 was the first to store: a node's key, and the seals that devices keep of calls that it has lost.

test.each(['backup', 'snapshot'])(
  'at the %s, sealed calls return whole without --trust, and an unanswered one is in doubt',
  async (source) => {
    const folder = await unpack('seals')
    const stored = join(folder, source)
    const data = source === 'backup' ? await restore(stored) : stored
    const { node, tries } = await startGarage(folder, { data })
    const isPaused = () =>
      node.state
        .transaction(() => [])
        .then(
          () => false,
          (error: { code: string }) => error.code === 'SKERRY_ACTIONS_PAUSED',
        )
    expect(await node.state.keys('jobs/*')).toEqual(['jobs/brakes'])
    expect(await isPaused()).toBe(source === 'backup')

    const cy = await copyDevice(folder, 'cy', DEVICE)(node)
    await cy.sync.caughtUp()
    await expect.poll(isPaused).toBe(true)
    expect(await ask(node, 'recover', '--devices')).toMatchObject({ code: 0 })
    expect(await dataAt(node, 'jobs/tyres')).toEqual({ number: 2, by: 'cy' })
    expect(await dataAt(node, 'jobs/clutch')).toEqual({ number: 3, by: 'cy' })
    expect(await dataAt(node, 'totals/all')).toMatchObject({ ordered: 3 })
    for (const glob of ['audit/*', 'charges/*']) {
      const entries = await node.state.list<{ job: string }>(glob)
      expect(entries.map(({ data }) => data.job).toSorted()).toEqual(['brakes', 'clutch', 'tyres'])
    }
    await expect.poll(() => ask(node, 'recover', '--resume')).toMatchObject({ code: 0 })
    await ask(node, 'task', 'retry', 'charges/tyres')
    await node.runDueTasks()
    expect(tries).toMatchObject([{ key: expected.seals.keys['charges/tyres'] }])

    const { sync } = await copyDevice(folder, 'dee', DEVICE)(node)
    await expect
      .poll(() => sync.state.refused)
      .toMatchObject([{ error: { code: 'SKERRY_CALL_IN_DOUBT' } }])
    expect(await node.state.get('jobs/horn')).toBeNull()
    await sync.retry('order/*')
    await expect.poll(() => dataAt(node, 'jobs/horn')).toEqual({ number: 4, by: 'dee' })
  },
)
