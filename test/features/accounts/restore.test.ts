import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { backUp, findingsOf, OPERATOR, signUp, startApp, type Visitor } from './scene.ts'

test('a node with a continuous backup takes sign-ups', async () => {
  const app = await startApp({}, { data: scratchDir(), backup: { to: scratchDir() } })
  await (await (await signUp(app, 'ada')).signIn()).write()
})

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

test('after a restore, nothing waits for the devices of a deleted account', async () => {
  const data = scratchDir()
  const first = await startApp({}, { data })
  const skerry = (...args: string[]) => run(args, { SKERRY_TOKEN: OPERATOR, SKERRY_URL: first.url })
  const deviceOf = (user: Visitor) =>
    connected(first.url, { offline: true, keep: [`users/${user.id}/*`], token: () => user.token })
  const [ada, bob] = [await signUp(first, 'ada'), await signUp(first, 'bob')]
  for (const user of [ada, bob]) {
    const device = deviceOf(user)
    await expect.poll(async () => (await skerry('devices')).stdout).toContain(user.id)
    await device.close()
  }
  // A stop saves the list of devices.
  await first.node.close()
  const restore = await backUp(await startApp({}, { data, port: first.port }))
  const phone = deviceOf(bob)
  await phone.set(`users/${bob.id}/note`, 'newer')
  await phone.sync.caughtUp()

  const app = await restore()
  await phone.set('trips/north/plan', 'not permitted')
  await bob.signIn()
  await phone.refreshUser()
  await expect.poll(() => findingsOf(app)).toContain('set aside')
  await expect.poll(() => findingsOf(app)).toContain('refused')
  expect(await findingsOf(app)).toContain('Not seen since the restore: 2 devices')
  await phone.close()

  await skerry('account', 'delete', bob.id)
  await expect.poll(() => findingsOf(app)).not.toMatch(/set aside|refused/)
  expect((await skerry('recover', '--devices', '--wait')).stdout).toContain(
    `erased\ta device\t${bob.id}`,
  )
  const status = await findingsOf(app)
  expect(status).toContain('All is well')
  expect(status).toContain(`Not seen since the restore: 1 device of ${ada.id}`)
})
