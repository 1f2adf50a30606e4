import { expect, test } from 'vitest'
import type { NodeStatus, Server } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { tokenOf } from '../files/scene.ts'
import { serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

const countAt =
  ({ url }: Server) =>
  async () => {
    const headers = { authorization: `Bearer ${tokenOf('boss')}` }
    const response = await fetch(`${url}/_skerry/status?inquire`, { headers })
    return ((await response.json()) as NodeStatus).refusedWrites.count
  }

test('any server of a store shows, dismisses and withdraws a report of refused writes', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['read', 'write', 'delete'], paths: ['visits/*'], where: { carer: '{sub}' } }],
    boss: [{ verbs: ['admin'] }],
  })
  const name = newName()
  const start = () => serverOn(postgres.url, { name }, { tokenFile })
  const [first, second] = [await start(), await start()]
  const device = tablet({ token: tokenOf('ada') })
  const client = await device.visit(second)
  expect(await client.delete('visits/1')).toBe('overruled')
  await expect(client.patch('visits/1', { done: true })).rejects.toMatchObject({ status: 403 })
  await expect.poll(countAt(first)).toBe(1)
  await client.close()
  await second.close()

  const third = await start()
  expect(third.status().refusedWrites.count).toBe(1)
  const dismissAs = (user: string) =>
    run(['refused', '--dismiss-user', 'ada', '--url', third.url], { SKERRY_TOKEN: tokenOf(user) })
  expect((await dismissAs('ada')).stderr).toContain('lacks the permission')
  expect((await dismissAs('boss')).stdout).toContain('Dismissed 1 report')
  await expect.poll(countAt(first)).toBe(0)

  await device.visit(first)
  await expect.poll(countAt(third)).toBe(1)
  await (await device.visit(third)).sync.dismiss('**', 'refused')
  await expect.poll(countAt(first)).toBe(0)
})
