import { randomBytes } from 'node:crypto'
import { cpSync, existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createTimetable } from '../../../src/features/backup/server/timetable.ts'
import { generateKey } from '../../../src/events.ts'
import type { BackupOptions } from '../../../src/index.ts'
import { Random } from '../../../src/sim/random.ts'
import { restingBackup } from '../../../src/server/backup/backup.ts'
import { backupPieces } from '../../../src/store/backup/reader.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { containing } from '../../server/logbook.ts'
import { PATIENT_EVENTS } from '../../server/running.ts'
import { account, tokenFileWith } from '../users/fleet.ts'
import { createKeyPair, restoreFrom, SendingNode } from './continuous.ts'
import { DAY_MS, HOUR_MS, ScheduledNode } from './scene.ts'

const startSent = async (backup?: BackupOptions) => (await new SendingNode().start(backup)).sent()

/** Reads the entries, history, idempotency keys, events and files of a stopped node. */
async function readData(data: string): Promise<Map<string, string>> {
  const records = new Map<string, string>()
  for await (const [part, items] of backupPieces(restingBackup(data)))
    for (const [key, value] of items)
      if (/^(store ([euvy]|nidempotency)|events|files)/.test(`${part} ${key}`))
        records.set(`${part} ${key}`, Buffer.from(value).toString('base64'))
  return records
}

test('mixed writes during bases and across a deploy are restored byte for byte', async () => {
  const { encryptTo, identity } = await createKeyPair()
  const options = { history: { 'notes/*': 5 }, events: PATIENT_EVENTS }
  const node = await new SendingNode().start({ encryptTo }, options)
  const random = new Random(1)
  await node.server.state.set('total', { sold: 0 })
  const work = async (count: number) => {
    const { state, events } = node.server
    for (let at = 0; at < count; at++) {
      const path = `notes/${random.below(50)}`
      const steps = [
        () => state.set(path, { text: 'x'.repeat(random.below(3000)) }),
        () => state.delete(path).catch((error) => expect(error).toMatchObject({ status: 404 })),
        () => state.add('total', { sold: 1 }),
        () => events.put(generateKey(), { at }),
      ]
      await random.pick<() => Promise<unknown>>(steps)()
      if (random.chance(0.05)) node.clock.skip(2000)
    }
  }
  await Promise.all([work(600), node.takeBase()])
  await node.server.state.set(
    'video',
    await node.server.putFile(new Blob([randomBytes(9 * 2 ** 20)])),
  )
  await node.server.state.set('empty', await node.server.putFile(new Blob([])))
  await node.sent()
  const bases = node.bases
  await node.start({ encryptTo }, options)
  await work(600)
  await node.server.state.delete('notes/*')
  await work(50)
  await node.sent()
  const feed = await node.server.store.changesAfter(0, 10_000)
  await node.server.close()
  expect(node.bases).toEqual(bases)

  const restored = await restoreFrom(node.to, ['--identity', identity])
  expect(restored.code).toBe(0)
  const data = await readData(restored.data)
  expect(data.size).toBeGreaterThan(300)
  expect(data).toEqual(await readData(node.data))
  expect((await run(['check', restored.data])).code).toBe(0)
  const { store } = await restored.open(options)
  expect((await store.changesAfter(0, 10_000)).changes.map(({ seq }) => seq)).toEqual(
    feed.changes.map(({ seq }) => seq),
  )
})

test('a restored node continues in the same place, and reopens without sending its files again', async () => {
  const node = await startSent()
  await node.save('job', await node.server.putFile(new Blob(['a photo'])))
  await node.server.close()
  const files = node.objects(/\/files\//)
  const heir = new SendingNode(node.to)
  heir.clock.skip(HOUR_MS)
  heir.data = (await restoreFrom(node.to)).data
  await (await heir.start()).save('after', 1)
  expect([heir.findings(), heir.objects(/\/files\//)]).toEqual(['', files])
  await expect.poll(() => heir.server.state.transaction(() => [])).toEqual([])
  expect(await (await restoreFrom(node.to)).read('after')).toBe(1)
})

test('an old machine that goes on writing is a rival of the restored one', async () => {
  const node = await startSent()
  const heir = new SendingNode(node.to)
  heir.data = (await restoreFrom(node.to)).data
  await (await heir.start()).sent()
  expect(heir.findings()).toBe('')
  for (const price of [1, 2]) await node.save('price', price)
  for (const each of [node, heir]) {
    each.clock.skip(HOUR_MS + 60_000)
    await expect.poll(each.findings).toContain('with another node')
  }
})

test('a change of users is sent, and a broken token file displaces no good one', async () => {
  const { path: tokenFile, change } = await tokenFileWith({ people: [await account('ada')] })
  const node = await (await new SendingNode().start({}, { tokenFile })).sent()
  const restoreUsers = async () => {
    const file = join(scratchDir(), 'tokens.json')
    await restoreFrom(node.to, ['--token-file', file])
    return readFileSync(file, 'utf8')
  }
  const bob = await account('bob')
  await change({ people: [bob] })
  await expect.poll(() => (node.clock.skip(2000), restoreUsers())).toContain(bob.password)
  writeFileSync(tokenFile, '{')
  await expect
    .poll(() => (node.clock.skip(2000), node.findings()))
    .toContain('can’t back up its users')
  node.clock.skip(DAY_MS)
  await expect.poll(() => node.bases).toHaveLength(2)
  expect(await restoreUsers()).toContain(bob.password)
})

test('with withUsers off, a restore of users is refused, and leaves nothing', async () => {
  const { path: tokenFile } = await tokenFileWith({ people: [await account('ada')] })
  const node = await (await new SendingNode().start({ withUsers: false }, { tokenFile })).sent()
  const { stderr, data } = await restoreFrom(node.to, [
    '--token-file',
    join(scratchDir(), 'tokens'),
  ])
  expect([stderr, existsSync(data)]).toEqual([containing('has no users'), false])
})

test('a damaged base is replaced by the one before it and its segments', async () => {
  const node = await startSent()
  await node.save('price', 1)
  await node.takeBase()
  await node.save('stock', 2)
  truncateSync(node.objects(/base-.*\.last$/).at(-1)!, 30)
  const restored = await restoreFrom(node.to)
  expect(restored.stderr).toContain('so the base before it is tried')
  expect(await (await restored.open()).state.keys('*')).toEqual(['price', 'stock'])
})

test('a restore names a missing file, and a newer run without a base', async () => {
  const node = await startSent()
  await node.save('job', await node.server.putFile(new Blob(['a photo'])))
  await node.stopUncleanly()
  await (await node.start()).sent()
  await node.server.close()
  for (const object of [node.bases.at(-1)!, ...node.objects(/\/files\//)]) rmSync(object)
  const { code, stderr } = await restoreFrom(node.to)
  expect(code).toBe(1)
  expect(stderr).toMatch(/a file of job, is missing.*never finished its base/s)
})

test.for([/\/log\/0+1-/, /base-.*\.last$/, /run\.json$/, /./])(
  'the hourly check reports the loss of %s, and begins anew',
  async (lost) => {
    const node = await startSent()
    await node.save('job', await node.server.putFile(new Blob(['a photo'])))
    await node.save('price', 1)
    for (const object of node.objects(lost)) rmSync(object)
    node.clock.skip(HOUR_MS + 60_000)
    await expect.poll(node.findings).toMatch(/has begun its backup in .* anew, since .* is missing/)
    await node.sent()
    const restored = await restoreFrom(node.to)
    expect([restored.code, await restored.read('price')]).toEqual([0, 1])
  },
)

test('a damaged file is reported, and does not count as stored', async () => {
  const node = new SendingNode()
  const to = join(scratchDir(), 'other')
  await node.start({ to })
  const photo = await node.server.putFile(new Blob(['a photo']))
  await node.save('job', photo)
  writeFileSync(join(node.data, 'files', photo.$file), 'a phot0')
  await (await node.start()).sent()
  expect([node.findings(), node.objects(/\/files\//)]).toEqual([
    containing('can’t back up 1 file'),
    [],
  ])
})

test('a loss on the disk begins a run with a new base', async () => {
  const node = await startSent()
  await node.save('price', 1)
  await node.server.close()
  const old = scratchDir()
  cpSync(node.data, old, { recursive: true })
  await (await node.start()).save('price', 2)
  await node.server.close()
  cpSync(join(old, 'data.sqlite'), join(node.data, 'data.sqlite'))
  await (await node.start()).sent()
  expect(node.bases).toHaveLength(2)
})

test.for<[string, (first: string) => Promise<BackupOptions>]>([
  ['recipients', async () => ({ encryptTo: (await createKeyPair()).encryptTo })],
  ['withUsers', async () => ({ withUsers: false })],
])('a start with other %s takes a new base', async ([, change]) => {
  const { path: tokenFile } = await tokenFileWith({ people: [] })
  const node = await (await new SendingNode().start({}, { tokenFile })).sent()
  await (await node.start(await change(node.to), { tokenFile })).sent()
  expect(node.bases).toHaveLength(2)
})

test('an idle node with events, a cluster and a follower adds nothing to its backup', async () => {
  const node = await new SendingNode().start({}, { events: PATIENT_EVENTS, keys: ['sales/*'] })
  const follower = await new ScheduledNode().start(
    {},
    { leader: node.server.url, keys: ['sales/*'] },
  )
  await follower.server.state.set('sales/1', 1)
  await expect.poll(() => node.server.state.get('sales/1')).toBeTruthy()
  const pass = async (steps: number) => {
    for (let step = 0; step < steps; step++) {
      node.clock.skip(2000)
      await fetch(`${node.server.url}/healthz`)
      await node.sent()
    }
  }
  await pass(100)
  const before = node.objects()
  await pass(600)
  expect(node.objects()).toEqual(before)
})

test('`at` schedules dated backups and bases', async () => {
  const at = new Date(Date.now() + 3 * HOUR_MS).toISOString().slice(11, 16)
  const dated = await new ScheduledNode().start({ at, timeZone: 'UTC' })
  const sending = await startSent({ at, timeZone: 'UTC' })
  await dated.next()
  await dated.next(3 * HOUR_MS)
  sending.clock.skip(3 * HOUR_MS)
  await expect.poll(() => sending.bases).toHaveLength(2)
})

test.for([
  ['2027-03-27T12:00Z', ['2027-03-28T01:00', '2027-03-29T00:30']],
  ['2027-10-30T12:00Z', ['2027-10-31T00:30', '2027-11-01T01:30']],
] as const)('02:30 comes once on the day of a clock change after %s', async ([start, expected]) => {
  const timetable = await createTimetable({ at: '02:30', timeZone: 'Europe/Oslo' })
  const first = timetable(Date.parse(start))
  const times = [first, timetable(first + 1000)]
  expect(times.map((ms) => new Date(ms).toISOString().slice(0, 16))).toEqual(expected)
})
