import { expect, onTestFinished, test } from 'vitest'
import { releasedBuild } from '../../released/builds.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { followerOf, linkToken, officeWith, person, tokenFileWith } from './fleet.ts'

const { createServer } = await releasedBuild('d35538e8')

async function oldNode(options: object) {
  const node = await createServer({ port: 0, memory: true, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

test('a shop of the last release stays in step with an office that has people, and gets none', async () => {
  const people = [await person('ada', '**')]
  const { office } = await officeWith({ people, tokens: [linkToken('depot', 'north/depot')] })
  const { id, leader, peerTokenFile } = (await followerOf(office, 'depot')).options
  const shop = await oldNode({ id, leader, peerTokenFile, memory: false, data: await directory() })
  await shop.state.set('sales/1', 1)
  await expect.poll(() => office.state.list('sales/*')).toHaveLength(1)
  expect(office.status().people?.followers ?? []).toEqual([])
})

test('a shop that takes people stays in step with an office of the last release, and says why it has none', async () => {
  const { path: tokenFile } = await tokenFileWith({
    roles: undefined,
    tokens: [linkToken('depot')],
  })
  const office = await oldNode({ id: 'office', tokenFile })
  const shop = await runningNode((await followerOf(office, 'depot')).options)
  await shop.state.set('sales/1', 1)
  await expect.poll(() => office.state.list('sales/*')).toHaveLength(1)
  expect(shop.status().people!.list!.fault).toContain('upgrade it')
})
