import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { OPERATOR, signUp, startApp } from './scene.ts'

test("a restore says what is back, and the manual's steps recover a newer user and team", async () => {
  const [backup, data] = [scratchDir(), scratchDir()]
  const before = await startApp({}, { data: scratchDir() })
  const skerry = (...args: string[]) =>
    run(args, { SKERRY_TOKEN: OPERATOR, SKERRY_URL: before.url })
  const bob = await signUp(before, 'bob')
  await skerry('backup', backup)
  await bob.must('delete-user', {})
  let ada = await signUp(before, 'ada')
  const trip = await ada.newTrip('north')
  const keep = [{ glob: 'trips/*/*', readable: true }]
  const client = connected(before.url, { offline: true, keep, token: () => ada.token })
  await client.set(`trips/${trip}/plan`, 'at nine')
  await client.sync.caughtUp()
  await before.node.close()

  const { stderr } = await skerry('restore', backup, '--data', data)
  expect(stderr).toContain('Deleted accounts, removed members and old passwords are back')
  const app = await startApp({}, { data, port: before.port })
  expect([await ada.write(), await bob.write(), await bob.tryPassword()]).toEqual([401, 401, 200])
  await skerry('account', 'delete', bob.id)
  expect(await bob.write()).toBe('account-deleted')

  ada = await signUp(app, 'ada')
  await client.refreshUser()
  const listing = async () => (await skerry('recover', '--devices', '--dry-run')).stdout
  await expect.poll(listing).toContain('skipped')
  for (const id of [trip, ada.id]) expect(await listing()).toContain(id)
  await skerry('account', 'restore-team', trip, '--owner', ada.id)
  await skerry('recover', '--devices', '--wait')
  expect((await app.node.state.get(`trips/${trip}/plan`))?.data).toBe('at nine')
})
