import { expect, test } from 'vitest'
import type { Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { LONG_LEASE_MS } from './leases.ts'

const cluster = { slots: 32, leaseMs: LONG_LEASE_MS }

async function reportsLoss({ url }: Server): Promise<boolean> {
  return (await run(['status', '--url', url])).stdout.includes('Distribute all job keys again')
}

/** Runs `before`, stops both members, and starts the host of the registry without its data. */
async function afterLoss(before: (node: Server) => Promise<unknown>) {
  const disk = { id: 'b', memory: false, data: await directory() }
  const memberOf = ({ url }: Server) =>
    runningNode({ ...disk, cluster: { ...cluster, registry: url } })
  const lost = await runningNode({ id: 'a', cluster })
  const member = await memberOf(lost)
  await member.joined()
  await before(member)
  expect(await reportsLoss(member)).toBe(false)
  for (const node of [member, lost]) await node.close()
  const host = await runningNode({ id: 'a', cluster })
  return { host, startMember: () => memberOf(host) }
}

test('lost job keys are a finding at every member, through restarts, until the next distribute', async () => {
  const { host, startMember } = await afterLoss(({ cluster }) => cluster.distribute(['d1']))
  const first = await startMember()
  expect([await reportsLoss(first), await reportsLoss(host)]).toEqual([true, true])
  await first.close()
  const second = await startMember()
  await expect(host.cluster.distribute([7 as never])).rejects.toThrow()
  expect(await reportsLoss(second)).toBe(true)
  expect(await host.cluster.distribute([])).toBe(0)
  expect([await reportsLoss(second), await reportsLoss(host)]).toEqual([false, false])
  for (const id of ['a', 'b']) expect(await host.cluster.getNodeKeys(id)).toEqual([])
})

test('a member that returns after the keys were distributed again reports no loss', async () => {
  const { host, startMember } = await afterLoss(({ cluster }) => cluster.distribute(['d1']))
  await host.cluster.distribute(['d1'])
  expect(await reportsLoss(await startMember())).toBe(false)
})

test('a cluster that had released all its job keys reports no loss', async () => {
  const { startMember } = await afterLoss(async (node) => {
    await node.cluster.distribute(['d1'])
    await reportsLoss(node)
    await node.cluster.release(['d1'])
  })
  expect(await reportsLoss(await startMember())).toBe(false)
})
