import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { backUp, findingsOf, OPERATOR, signUp, startApp, type Visitor } from './scene.ts'

test('a node with a continuous backup takes sign-ups', async () => {
  const app = await startApp({}, { data: scratchDir(), backup: { to: scratchDir() } })
  await (await (await signUp(app, 'ada')).signIn()).write()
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
