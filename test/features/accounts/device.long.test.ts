import { expect, test } from 'vitest'
import { clientError } from '../../../src/client/error.ts'
import { untilOnline } from '../../client/connected.ts'
import { deviceAt, refusal, started } from './device.ts'

test('a tab that wakes after a sign-out and a sign-in does not end the new session', async () => {
  const device = await deviceAt(await started())
  const tab = device.frozenTab()
  const stale = tab.state.client!
  await tab.refresh()
  await stale.close()
  expect(await device.account.signOut(refusal())).toBe(true)
  await device.signIn()
  await tab.refresh()
  // A client finds only with its next transaction that its storage was erased.
  stale.sync.change({ lastError: clientError('CLIENT_ERASED') })
  for (const account of [tab, device.account]) {
    await account.refresh()
    expect(account.state.status).toBe('signed-in')
  }
  await untilOnline(tab.state.client!)
})

test('a device writes and reads in a team right after creating it', async () => {
  const app = await started()
  const device = await deviceAt(app)
  for (const slug of ['north', 'south']) {
    const trip = await device.ada.newTrip(slug)
    await device.client().set(`trips/${trip}/messages/1`, slug)
    expect(await device.client().list(`trips/${trip}/messages/*`)).toHaveLength(1)
    await expect.poll(() => app.node.state.keys(`trips/${trip}/messages/*`)).toHaveLength(1)
    expect(device.client().sync.state.roles).toContain(`owner:${trip}`)
  }
})
