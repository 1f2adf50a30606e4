import { expect, test } from 'vitest'
import type { Server } from '../../../src/index.ts'
import {
  account,
  bearer,
  linkToken,
  officeWith,
  shopOf,
  signedIn,
  tokenOf,
} from '../../features/users/fleet.ts'

const quota = { bytesPerDay: 1 }

async function reachQuota({ url }: Server, token: string): Promise<void> {
  const request = { method: 'POST', headers: bearer(token), body: '{}' }
  for (const status of [200, 429])
    expect((await fetch(`${url}/sales/1`, request)).status).toBe(status)
}

function namedBy(node: Server): string[] {
  const { findings = [] } = node.status().fleet.find(({ id }) => id === node.id)!
  const says = findings.find(({ kind }) => kind === 'quota')?.says
  return says?.match(/\w+(?= \(bytesPerDay\))/g) ?? []
}

test('a token or a user at their quota is named until they are removed', async () => {
  const tokens = [{ name: 'meter', token: tokenOf('meter'), roles: ['cashier'] }]
  const people = [{ ...(await account('ada')), id: 'u1' }]
  const { office, change } = await officeWith({ tokens, people }, { quota })
  await reachQuota(office, tokenOf('meter'))
  await reachQuota(office, await signedIn(office, 'ada'))
  expect(namedBy(office)).toEqual(['meter', 'u1'])
  await change({ tokens: [] })
  await expect.poll(() => namedBy(office)).toEqual(['u1'])
  await change({ people: [] })
  await expect.poll(() => namedBy(office)).toEqual([])
})

test("a follower names a user of its leader's list until the leader removes them", async () => {
  const tokens = [linkToken('shop', 'north')]
  const { office, change } = await officeWith({ tokens, people: [await account('ada', 'north')] })
  const { shop } = await shopOf(office, 'shop', { quota })
  await reachQuota(shop, await signedIn(shop, 'ada'))
  expect(namedBy(shop)).toEqual(['ada'])
  await change({ people: [] })
  await expect.poll(() => namedBy(shop)).toEqual([])
})
