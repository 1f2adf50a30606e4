import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { runAnswering } from '../../../cli/answering.ts'
import { scratchDir } from '../../../cli/command.ts'
import { restoreFrom } from '../../../features/backup/continuous.ts'
import { runningNode } from '../../running.ts'
import { BackedUpShop, deviceOf, LongTimers, writeOn } from './fire.ts'
import { said } from './scene.ts'
import { PAUSED, resume } from './seats.ts'

const atNow = () => ['--at', new Date().toISOString()]

async function expectPaused(shop: BackedUpShop, why = ''): Promise<void> {
  expect(shop.pause).toBe('restore')
  await expect(shop.sell('refused')).rejects.toMatchObject(PAUSED)
  expect(shop.logged).toContain(why)
}

test('a restored node sells again without a command, also after a second loss', async () => {
  const shop = await BackedUpShop.create()
  for (const number of [2, 3]) {
    await shop.freezeBucket()()
    const restored = await restoreFrom(shop.to, ['--json'])
    expect(JSON.parse(restored.stdout)).toMatchObject({ reopens: true })
    await shop.startOn(restored.data)
    await shop.ask('backup', '--now')
    expect(await shop.sell(`customer-${number}`)).toBe(number)
  }
  expect(await shop.status()).toContain('All is well')
})

test('a trial copy stays paused, also if it gets the backup later', async () => {
  const shop = await BackedUpShop.create()
  await shop.server.close()
  const { data } = await restoreFrom(shop.to)
  await shop.startOn(data, { backup: undefined })
  await expectPaused(shop, 'started without its continuous backup')
  await shop.startOn(data)
  await expectPaused(shop)
})

test('a copy with a backup of its own stays paused', async () => {
  const shop = await BackedUpShop.create()
  await shop.startOn((await restoreFrom(shop.to)).data, { backup: { to: scratchDir() } })
  await expectPaused(shop, 'not the backup from which the node was restored')
})

test("a copy that starts with the backup of an idle node stays paused, and is not that node's successor", async () => {
  const shop = await BackedUpShop.create()
  const { data } = await restoreFrom(shop.to)
  const runs = join(shop.to, 'runs')
  const log = join(runs, readdirSync(runs)[0]!, 'log')
  const countSegments = () => readdirSync(log).filter((name) => !name.endsWith('.draft')).length
  const segments = countSegments()
  const timers = new LongTimers()
  const copy = await runningNode({ ...shop.options, memory: false, data }, timers.env)
  await expect.poll(() => copy.status().backupState!.behindMs).toBe(0)
  await expect.poll(() => (shop.timers.fire(20_000), countSegments())).toBeGreaterThan(segments)
  const { pause } = copy.state.text.parts
  await expect.poll(() => (timers.fire(25_000), pause!.cause)).toBe('restore')
  expect((await restoreFrom(shop.to)).stderr).toContain('SKERRY_BACKUP_RIVALS')
})

test('a directory stays paused if the node has written since its restore', async () => {
  const shop = await BackedUpShop.create()
  const { data } = await restoreFrom(shop.to)
  await shop.state.set('prices/lamp', 5)
  await shop.startOn(data)
  await expectPaused(shop, 'the original node has written')
})

test('of two copies of one backup, only the first reopens', async () => {
  const shop = await BackedUpShop.create()
  await shop.server.close()
  const copies = [await restoreFrom(shop.to), await restoreFrom(shop.to)]
  await shop.startOn(copies[0]!.data)
  expect(shop.pause).toBeUndefined()
  await shop.startOn(copies[1]!.data)
  await expectPaused(shop, 'another node has written')
})

test.for([
  ['to a time', {}, atNow],
  ['of a node that never waits', { wait: 'never' }, () => []],
] as const)('a restore %s stays paused', async ([, backup, flags]) => {
  const shop = await BackedUpShop.create({ backup })
  await shop.server.close()
  await shop.startOn((await restoreFrom(shop.to, flags())).data)
  await expectPaused(shop)
})

test('a restore does not end a pause that the lost node had', async () => {
  const shop = await BackedUpShop.create()
  await shop.server.close()
  await shop.startOn((await restoreFrom(shop.to, atNow())).data)
  await shop.ask('backup', '--now')
  await shop.burn()
  await expectPaused(shop)
})

test('a backup that ends hours ago reopens only if the operator says that the node has not served since', async () => {
  const shop = await BackedUpShop.create()
  await shop.server.close()
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3 * 3_600_000, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  const answering = (answer: string) =>
    runAnswering(answer, ['restore', shop.to, '--data', join(scratchDir(), 'data'), '--json'])
  const endings = [
    await restoreFrom(shop.to, ['--json']),
    await answering(''),
    await answering('no'),
    await restoreFrom(shop.to, ['--json', '--resume']),
  ]
  expect(endings.map(({ stdout }) => /"reopens":true/.test(stdout))).toEqual([
    false,
    false,
    true,
    true,
  ])
  expect(endings[0]!.stderr).toContain('restore again with --resume')
  expect(endings[2]!.stderr).toMatch(/ends at .*\n.*served since/)
})

test('a node that knows devices waits for one of its last run, for 30 s at most', async () => {
  const shop = await BackedUpShop.create()
  const [ada, bob] = [deviceOf('ada'), deviceOf('bob')]
  await writeOn(bob, shop)
  await shop.start()
  // A run that stops at once may not have reached the bucket. Bob's would then be the last one there.
  await shop.sell('second')
  await writeOn(ada, shop)
  await shop.server.close()
  await shop.burn()
  // The bucket may lack plain writes, of which only these devices have copies.
  expect(shop.server.status().unseenDevices).toBeDefined()
  await writeOn(bob, shop)
  await expect(shop.sell('early')).rejects.toThrow('Try again in half a minute')
  expect(await shop.status()).toContain('No command is needed')
  await writeOn(ada, shop)
  expect(await shop.sell('third')).toBe(3)

  await shop.ask('backup', '--now')
  await shop.server.close()
  await shop.burn()
  expect(shop.pause).toBe('device')
  shop.timers.fire(30_000)
  expect(await shop.sell('fourth')).toBe(4)
})

test('a node that reopens by itself asks for no look at its due tasks', async () => {
  const shop = await BackedUpShop.create({ tasks: { 'mails/*': { effect: () => {} } } })
  await shop.state.set('mails/1', { dueAt: null })
  await writeOn(deviceOf('ada'), shop)
  await shop.server.close()
  await shop.burn()
  await shop.state.patch('mails/1', { dueAt: 0 })
  expect((await shop.ask('task', 'list')).stdout).toMatch(/"due":1|mails\/\*\s+0\s+1/)
  const status = await shop.status()
  expect(status).toContain('No command is needed')
  expect(status).not.toContain('mails/*')
})

test('the restore and the status say that users sign in again, and must not sign out', async () => {
  const shop = await BackedUpShop.create()
  await writeOn(deviceOf('ada'), shop)
  await shop.server.close()
  const restored = await restoreFrom(shop.to)
  await shop.startOn(restored.data)
  for (const text of [restored.stderr, await shop.status(), (await shop.recover()).stdout])
    expect(text).toContain('sign in again if it asks, without signing out first')
})

test('a device that has seen calls during an outage of the bucket pauses the reopened node', async () => {
  const shop = await BackedUpShop.create()
  const ada = deviceOf('ada')
  await writeOn(ada, shop)
  await shop.start()
  await shop.sell('second')
  const lose = shop.freezeBucket()
  await shop.sell('lost')
  await writeOn(ada, shop)
  await shop.burn(lose)
  await ada.visit(shop)
  await expect(shop.sell('next')).rejects.toMatchObject(PAUSED)
  expect(await shop.recover()).toMatchObject(said(1, /At least 1 lost call/))
  expect(await resume(shop)).toMatchObject({ code: 1 })
})

test("under 'all', no device counts as unseen", async () => {
  const shop = await BackedUpShop.create({ backup: { wait: 'all' } })
  await writeOn(deviceOf('ada'), shop)
  await shop.server.close()
  await shop.burn()
  expect(shop.server.status().unseenDevices).toBeUndefined()
})
