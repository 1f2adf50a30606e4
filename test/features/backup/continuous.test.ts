import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { type BackupOptions, createServer, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { releasedBuild } from '../../released/builds.ts'
import { containing } from '../../server/logbook.ts'
import { createKeyPair, restoreFrom, SendingNode } from './continuous.ts'
import { DAY_MS, HOUR_MS } from './scene.ts'

const startSent = async (backup?: BackupOptions) => (await new SendingNode().start(backup)).sent()

test('a restore has every write that the status calls sent, or the state of a time', async () => {
  const node = await startSent()
  const before = await node.save('price', 280)
  await node.server.state.set('price', 0)
  expect(node.server.status().backupState!.behindMs).toBeGreaterThan(0)
  await node.sent()

  expect(await (await restoreFrom(node.to)).read('price')).toBe(0)
  const earlier = await restoreFrom(node.to, ['--at', before])
  expect(earlier.stderr).toMatch(
    /numbers again.*go on with the old directory.*recover --devices --drop/s,
  )
  expect(await earlier.read('price')).toBe(280)
  expect((await restoreFrom(node.to, ['--at', '2020-01-01'])).stderr).toContain(
    'the earliest is --at',
  )
})

test.for([
  ['missing', (segment: string) => rmSync(segment)],
  ['damaged', (segment: string) => writeFileSync(segment, readFileSync(segment).fill(7, 20, 30))],
  ['damaged', (segment: string, other: string) => cpSync(other, segment)],
] as const)(
  'a restore skips no %s segment, and names the time that works',
  async ([fault, spoil]) => {
    const node = await startSent()
    for (const price of [1, 2, 3]) await node.save('price', price)
    spoil(node.segments.at(-2)!, node.segments.at(-3)!)

    const { code, stderr, data } = await restoreFrom(node.to)
    expect([code, existsSync(data), stderr]).toEqual([1, false, containing(`is ${fault}`)])
    const [, time] = /add --at (\S+Z)/.exec(stderr)!
    expect(await (await restoreFrom(node.to, ['--at', time!])).read('price')).toBe(1)
  },
)

test('a clean stop sends the last write, and the next start needs no base', async () => {
  const node = await startSent()
  await node.server.state.set('a', 1)
  await node.server.close()
  expect(await (await restoreFrom(node.to)).read('a')).toBe(1)
  await node.start()
  await node.save('b', 2)
  expect(node.bases).toHaveLength(1)
  expect(await (await (await restoreFrom(node.to)).open()).state.keys('*')).toEqual(['a', 'b'])
})

test('a start takes a new base if 0.8.0 has written to the data in between', async () => {
  const node = await startSent()
  await node.server.close()
  const old = await (await releasedBuild('abd2df5e')).createServer({ data: node.data })
  await old.state.set('between', 1)
  await old.close()
  await (await node.start()).sent()
  expect(await (await restoreFrom(node.to)).read('between')).toBe(1)
})

test('a node without data does not start if its backup cannot be listed', async () => {
  const to = scratchDir()
  writeFileSync(join(to, 'runs'), '')
  const data = join(scratchDir(), 'unmounted')
  await expect(createServer({ data, backup: { to } })).rejects.toMatchObject({
    code: 'SKERRY_EMPTY_START_UNCHECKED',
  })
  expect(existsSync(data)).toBe(false)
})

test('a node without data does not start beside its backup', async () => {
  const node = await startSent()
  await node.server.close()
  const data = join(scratchDir(), 'unmounted')
  await expect(createServer({ data, backup: { to: node.to } })).rejects.toMatchObject({
    code: 'SKERRY_EMPTY_START',
    message: expect.stringMatching(/skerry restore.*another prefix/) as string,
  })
  expect(existsSync(data)).toBe(false)
})

test('beside a copy of itself, a node deletes nothing, and a restore does not choose', async () => {
  const node = await startSent({ keepFor: '1s' })
  await node.server.close()
  const clone = new SendingNode(node.to)
  cpSync(node.data, clone.data, { recursive: true })
  await (await node.start({ keepFor: '1s' })).save('who', 'node')
  await (await clone.start()).save('who', 'clone')
  expect(clone.findings()).toContain('with another node, or with a copy of itself')
  const before = node.objects()
  for (let bases = 0; bases < 2; bases++) {
    node.clock.skip(10_000)
    await node.takeBase()
  }
  expect(node.findings()).toContain('with another node')
  expect(node.objects()).toEqual(expect.arrayContaining(before))

  const { stderr } = await restoreFrom(node.to)
  expect(stderr).toContain('SKERRY_BACKUP_RIVALS')
  const found = new Set()
  for (const [id] of stderr.matchAll(/\d{6}-\w+-\w+/g))
    found.add(await (await restoreFrom(node.to, ['--run', id])).read('who'))
  expect(found).toEqual(new Set(['node', 'clone']))
})

test('a node that returns from another prefix is no rival of its own runs', async () => {
  const node = await startSent()
  for (const price of [1, 2]) await node.save('price', price)
  await (await node.start({ to: scratchDir() })).save('price', 3)
  await (await node.start()).sent()
  expect(node.findings()).toBe('')
  expect(await (await restoreFrom(node.to)).read('price')).toBe(3)
})

test('an empty folder, as some providers keep after a delete, is no run', async () => {
  const node = await startSent({ keepFor: '1s' })
  const [header] = node.objects(/run\.json$/)
  await (await node.start({ keepFor: '1s' })).sent()
  for (let bases = 0; bases < 2; bases++) {
    node.clock.skip(10_000)
    await node.takeBase()
  }
  expect(existsSync(header!)).toBe(false)
  const ofRival = join(node.to, 'runs/000009-20270105T140400000Z-0123abcd')
  for (const folder of [dirname(header!), ofRival])
    mkdirSync(join(folder, 'log'), { recursive: true })
  const { bases } = node
  await (await node.start()).save('price', 1)
  expect([node.findings(), node.bases]).toEqual(['', bases])
  expect(await (await restoreFrom(node.to)).read('price')).toBe(1)
})

test('retention keeps each time within keepFor, with a file that only that time had', async () => {
  const node = await startSent({ keepFor: '2d', every: '100d' })
  const { state } = node.server
  const passDay = async () => {
    node.clock.skip(DAY_MS)
    await node.takeBase()
  }
  const expired = await node.save('price', 1)
  await passDay()
  const photo = await node.server.putFile(new Blob(['a photo']))
  const kept = await node.save('job', { photo })
  await state.delete('job')
  rmSync(join(node.data, 'files', photo.$file))
  node.clock.skip(HOUR_MS)
  await passDay()
  await passDay()

  expect((await restoreFrom(node.to, ['--at', expired])).stderr).toContain('nothing from before')
  const restored = await restoreFrom(node.to, ['--at', kept])
  expect(readFileSync(join(restored.data, 'files', photo.$file), 'utf8')).toBe('a photo')
  await passDay()
  expect(node.objects(/\/files\//)).toEqual([])
})

test('no plain run follows an encrypted one, unless the operator says so', async () => {
  const { encryptTo, identity } = await createKeyPair()
  const node = await startSent({ encryptTo })
  await node.save('note', 'a secret')
  expect((await restoreFrom(node.to)).stderr).toContain('SKERRY_BACKUP_LOCKED')
  expect(await (await restoreFrom(node.to, ['--identity', identity])).read('note')).toBe('a secret')
  await node.start()
  node.clock.skip(30_000)
  await expect.poll(node.findings).toContain('the last run is encrypted')
  expect(node.bases).toHaveLength(1)
  await (await node.start({ encryptTo: false })).sent()
  expect(await (await restoreFrom(node.to)).read('note')).toBe('a secret')
})

const HARDWARE_KEY = 'age1tag1qt8lw0ual6avlwmwatk888yqnmdamm7xfd0wak53ut6elz5c4swx2yqdj4e'

test.for<[BackupOptions, string, ServerOptions?]>([
  [{ to: 's3://bucket/app' }, 'a bucket gets all data'],
  [{ to: 's3://bucket/app', encryptTo: false }, 'AWS_ACCESS_KEY_ID'],
  [{ to: 's3://id:hunter2@bucket/app', encryptTo: false }, 'use s3://BUCKET/PREFIX'],
  [{ to: 'https://example.com/bucket' }, 'AWS_ENDPOINT_URL'],
  [{ to: 'DATA/bucket' }, 'lost with the data directory'],
  [{ to: 'FOLDER', encryptTo: HARDWARE_KEY }, 'add a key from age-keygen'],
  [{ to: 'FOLDER' }, 'in memory', { data: undefined, memory: true }],
  [{ to: 'FOLDER' }, 'own archiving', { postgres: 'postgres://127.0.0.1:1/app' }],
  [{ to: 'FOLDER', keep: 3 }, "'backup.keep' needs it"],
  [{ dir: 'FOLDER', keepFor: '3d' }, "'backup.keepFor' needs it"],
  [{ dir: 'FOLDER', at: '03:00', every: '1d' }, 'leave one of them out'],
  [{ dir: 'FOLDER', at: '25:00' }, 'such as 03:00'],
  [{ dir: 'FOLDER', at: '0 3 30 2 *' }, 'such as 03:00'],
  [{ dir: 'FOLDER', at: '03:00', timeZone: 'Oslo' }, 'Europe/Oslo'],
  [{ dir: 'FOLDER', encryptTo: 'age1' }, 'leave one of them out', { backupUnencrypted: true }],
])('the option %j is refused with "%s"', async ([given, cause, more]) => {
  const data = scratchDir()
  const text = JSON.stringify(given).replace('DATA', data).replace('FOLDER', scratchDir())
  const starting = createServer({ data, backup: JSON.parse(text) as BackupOptions, ...more })
  await expect(starting).rejects.toMatchObject({
    code: 'SKERRY_OPTION_INVALID',
    message: containing(cause),
  })
  await expect(starting).rejects.not.toThrow('hunter2')
})
