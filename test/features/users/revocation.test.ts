import { expect, test } from 'vitest'
import type { UserDirectory } from '../../../src/features/users/server/user-directory.ts'
import { Signer } from '../../../src/features/users/server/signer.ts'
import type { NodeContext } from '../../../src/server/feature.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { Tokens } from '../../../src/server/tokens/tokens.ts'
import { Client } from '../../server/client.ts'
import { runningNode } from '../../server/running.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { bearer, followerOf, linkToken, officeWith, account, ROLES, signedIn } from './fleet.ts'

// No request can be timed to meet the check of a signature, so this test calls the signer itself.
test.each(['principalOf', 'refresh'] as const)(
  '%s refuses a token whose password is changed while its signature is checked',
  async (method) => {
    const withNewPassword = async () => new Tokens({ roles: ROLES, people: [await account('ada')] })
    const changed = await withNewPassword()
    let list = await withNewPassword()
    const users = { withId: (id) => list.usersById.get(id) } as UserDirectory
    const { store } = await runningNode()
    const context = { store, env: machineEnv, options: { sessionMs: 3_600_000 } } as NodeContext
    const signer = new Signer(context, users, (error) => expect.unreachable(String(error)))
    const { token } = await signer.sign(users.withId('ada')!)
    const checking = signer[method](token)
    list = changed
    await expect(checking).rejects.toThrow('revoked')
  },
)

test("a follower closes a removed user's socket as the list arrives, without waiting for a timer", async () => {
  const { office, change } = await officeWith({
    people: [await account('ada', 'north/*')],
    tokens: [linkToken('depot', 'north/depot')],
  })
  const { options } = await followerOf(office, 'depot')
  const env = Object.assign(new ManualEnv(), { now: () => machineEnv.now() })
  const shop = await runningNode(options, env)
  await expect.poll(() => shop.status().people?.count).toBe(1)
  const watching = await Client.open(shop.url, 'sales/*', bearer(await signedIn(shop, 'ada')))
  await change({ people: [] })
  expect(await watching.closed).toBe(1008)
})
