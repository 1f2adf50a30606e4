import { mkdir, open, readdir, rm, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { storageOf } from '../../../src/client/offline/storage/open.ts'
import { SyncStatus } from '../../../src/client/status.ts'
import { Cutter } from '../../browser/cutter.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { system } from '../../../src/client/system.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'
import { openOutbox } from './outboxes.ts'
import { HELLO } from '../greeting.ts'

const FAILED = { code: 'SKERRY_STORAGE_FAILED' }

test.each(['online', 'cut off'])(
  'a storage that failed to open is opened later, %s',
  async (line) => {
    const server = await runningNode()
    const cutter = await Cutter.open(Number(new URL(server.url).port))
    if (line === 'cut off') cutter.cut()
    const directory = `${scratchDir()}/till`
    await writeFile(directory, 'a file in the way')
    const client = connected(cutter.host, { offline: true, directory })
    await untilOnline(client, line === 'online')
    await expect(client.set('sales/1', 1)).rejects.toMatchObject(FAILED)
    await rm(directory)
    await expect.poll(() => client.sync.state.ready).toBe(true)
    await client.set('sales/2', 2)
    cutter.mend()
    await expect.poll(() => server.state.list('sales/*')).toMatchObject([{ data: 2 }])
  },
)

test('a failed switch to the storage of the next user is repeated', async () => {
  const directory = scratchDir()
  const tokenFile = `${directory}/tokens.json`
  const permissions = [{ verbs: ['read', 'write'], paths: ['sales/*'] }]
  const tokens = ['ada', 'bob'].map((name) => ({
    name,
    token: name.repeat(8),
    rights: permissions,
  }))
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  const server = await runningNode({ tokenFile })
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  let user = 'ada'
  const client = connected(cutter.host, { offline: true, directory, token: () => user.repeat(8) })
  await untilOnline(client)
  const log = (await readdir(directory)).find((name) => name.endsWith('.log'))!
  const obstacle = `${directory}/${log.replace(/\.log$/, '%202.log')}`
  await mkdir(obstacle)
  user = 'bob'
  cutter.cut()
  await untilOnline(client, false)
  cutter.mend()
  await untilOnline(client)
  await expect(client.set('sales/1', 1)).rejects.toMatchObject(FAILED)
  await rm(obstacle, { recursive: true })
  await expect.poll(() => client.set('sales/2', 2)).toMatchObject({ path: 'sales/2' })
  await expect.poll(() => server.state.list('sales/*')).toMatchObject([{ data: 2 }])
})

test('a long outbox on a full disk is delivered again only after growing pauses', async () => {
  const directory = scratchDir()
  const storage = new OutboxStore(storageOf(system, 'till', directory))
  const status = new SyncStatus(() => Promise.resolve(), false)
  const timers = new Map<number, () => void>()
  const after = (ms: number, run: () => void) => {
    timers.set(ms, run)
    return () => void timers.delete(ms)
  }
  const file = await open(`${directory}/probe`, 'w')
  const append = vi.spyOn(Object.getPrototypeOf(file) as typeof file, 'appendFile')
  await file.close()
  let deliveries = 0
  const ask = async (fields: string): Promise<string> => {
    if (++deliveries === 1) append.mockRejectedValue(new Error('no space left on device'))
    // Answer in a later turn, as a node does.
    await new Promise(setImmediate)
    return JSON.stringify(fields.match(/"stamp"/g)!.map(() => ({ outcome: 'written' })))
  }
  const user = { name: 'till', status, ask, reconnect: vi.fn(), changed: vi.fn() }
  const outbox = await openOutbox(storage, { ...user, platform: { ...system, after } })
  onTestFinished(() => {
    append.mockRestore()
    outbox.close()
    void storage.storage.close()
  })
  await Promise.all(
    Array.from({ length: 150 }, (_, n) => outbox.write([{ op: 'set', path: `s/${n}`, data: n }])),
  )
  const time = BigInt(Date.now()) * 1_000_000n
  await outbox.opened({ ...HELLO, time })
  await expect.poll(() => timers.has(2000) || deliveries > 20).toBe(true)
  // The third is the try that waits for the disk, and so learns that it is full.
  expect(deliveries).toBe(3)
  expect(status.state.lastError).toMatchObject(FAILED)
  timers.get(2000)!()
  await expect.poll(() => timers.has(4000)).toBe(true)
  append.mockRestore()
  timers.get(4000)!()
  await expect.poll(async () => (await storage.outgoing()).writes).toEqual([])
})
