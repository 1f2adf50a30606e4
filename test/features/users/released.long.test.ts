import { expect, onTestFinished, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import {
  account,
  admitted,
  followerOf,
  linkToken,
  officeWith,
  signedIn,
  statusWith,
  TEAM_ROLES,
  tokenFileWith,
} from './fleet.ts'

async function releasedNode(options: ServerOptions) {
  const { createServer } = await releasedBuild('c1dcbf44')
  const node = await createServer({ port: 0, memory: true, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

test('a follower of 0.9.0 gets over 1,000 team roles, user ids and removals', async () => {
  const ada = await account('ada', '**', 'editor:red')
  const eve = await account('eve', '**')
  const tokens = [linkToken('old', 'north/old')]
  const { office, change } = await officeWith({ roles: TEAM_ROLES, people: [ada, eve], tokens })
  const old = await releasedNode((await followerOf(office, 'old')).options)
  const names = ['ada', 'eve', 'zoe']
  await expect.poll(() => admitted(old, names)).toEqual(['ada', 'eve'])

  const crowd = Array.from({ length: 1000 }, (_, n) => ({
    ...ada,
    name: `u${n}`,
    roles: [`viewer:${n}`],
  }))
  const zoe = { ...(await account('zoe', '**', 'editor:last')), id: 'zoe-2' }
  await change({ people: [ada, ...crowd, zoe] })
  await expect.poll(() => old.status().people!.count).toBe(1002)
  await expect.poll(() => office.status().people!.followers).toMatchObject([{ outdated: false }])
  expect(await admitted(old, names)).toEqual(['ada', 'zoe'])
  const token = await signedIn(old, 'zoe')
  expect(await statusWith(old, token, 'teams/last/*')).toBe(200)
  expect(await statusWith(old, token, 'teams/red/*')).toBe(403)
})

test('a leader of 0.9.0 hands down row-level permissions, and the changes of our commands', async () => {
  const where = { 'staff:keys': { has: '{sub}' } }
  const { path } = await tokenFileWith({
    roles: { cashier: [{ verbs: ['read'], paths: ['sales/*'], where }] },
    people: [await account('ada', '**'), await account('eve', '**')],
    tokens: [linkToken('depot', 'north/depot')],
  })
  const office = await releasedNode({ id: 'office', tokenFile: path })
  const shop = await runningNode((await followerOf(office, 'depot')).options)
  await expect.poll(() => shop.status().people!.count).toBe(2)
  for (const words of ['unlock ada', 'remove eve'])
    expect(await run(['person', ...words.split(' '), '--token-file', path])).toMatchObject({
      code: 0,
    })
  await expect.poll(() => shop.status().people!.count).toBe(1)
  expect(await admitted(shop, ['ada', 'eve'])).toEqual(['ada'])
  expect(await statusWith(shop, await signedIn(shop, 'ada'), 'sales/*')).toBe(200)
})
