import { expect, test } from 'vitest'
import { diagnoseUsers } from '../../../src/features/users/findings.ts'
import {
  account,
  admitted,
  officeWith,
  ROLES,
  shopOf,
  statusWith,
  TEAM_ROLES,
  tokenOf,
} from './fleet.ts'
import { TOKENS } from './managed.ts'

test('a list that is too long arrives without its last users, so removals still take effect', async () => {
  // Each team adds about 200,000 characters.
  const paths = Array.from({ length: 200 }, (_, n) => `{team}/${n}/${'x'.repeat(990)}`)
  const roles: typeof ROLES = { ...ROLES, editor: [{ verbs: ['read'], paths }] }
  const members = await Promise.all(
    Array.from({ length: 26 }, (_, n) => account(`member${n}`, '**', `editor:${n}`)),
  )
  const till = { name: 'till', token: tokenOf('till'), at: ['**'], roles: ['editor:till'] }
  const { office, change } = await officeWith({
    roles,
    people: [await account('ada', '**')],
    tokens: [...TOKENS, till],
  })
  const { shop } = await shopOf(office, 'depot')
  const status = () => shop.status().people!
  const names = ['ada', 'member0', 'member25']

  await change({ people: members })
  await expect.poll(() => status().list!.fault).toContain('too long')
  expect(await admitted(shop, names)).toEqual(['member0'])
  expect(await statusWith(shop, till.token, `till/0/${'x'.repeat(990)}`)).toBe(404)
  expect(status().list!.current).toBe(false)
  expect(diagnoseUsers('depot', status(), 0)[0]!.says).toContain('lacks some users')
  expect(office.status().people!.followers).toMatchObject([{ outdated: true }])

  // The whole list is now the one that the follower has.
  await change({ people: members.slice(0, status().count) })
  await expect.poll(() => status().list).toMatchObject({ current: true, fault: undefined })
})

test('a removal reaches a follower whose users hold more than 1,000 team roles', async () => {
  const members = await Promise.all(
    ['a', 'b', 'c', 'd'].map(async (name) => ({
      ...(await account(name, '**')),
      roles: Array.from({ length: 251 }, (_, n) => `editor:${name}${n}`),
    })),
  )
  const people = [await account('ada', '**')]
  const { office, change } = await officeWith({ roles: TEAM_ROLES, people, tokens: TOKENS })
  const { shop } = await shopOf(office, 'depot')
  await change({ people: members })
  await expect.poll(() => shop.status().people!.count).toBe(4)
  expect(await admitted(shop, ['ada', 'd'])).toEqual(['d'])
})
