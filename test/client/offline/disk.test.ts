import { spawn } from 'node:child_process'
import { once } from 'node:events'
import files, { appendFile, open, readdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { SAME_USER } from '../../../src/client.ts'
import { storageOf } from '../../../src/client/offline/storage/open.ts'
import { isFull } from '../../../src/client/offline/error.ts'
import { Cutter } from '../../browser/cutter.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { truncateAsOnWindows } from '../../support/windows.ts'
import { connected } from '../connected.ts'
import { system } from '../../../src/client/system.ts'
import { OutboxStore } from '../../../src/client/offline/outbox/outbox-store.ts'

/** A line to a node that is cut. */
async function cutLine() {
  const server = await runningNode()
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  cutter.cut()
  return { server, cutter }
}

test('in Node, pending writes are stored on disk and delivered after a restart', async () => {
  const { server, cutter } = await cutLine()
  const directory = scratchDir()
  const before = connected(cutter.host, { offline: true, directory })
  const data = { name: 'é\0n7', large: 2 ** 53, none: null }
  expect((await before.set('sales/1', data)).outcome).toBe('pending')
  await before.push('sales/*', '\0')
  await before.close()
  const after = connected(cutter.host, { offline: true, directory })
  await expect.poll(() => after.sync.state).toMatchObject({ ready: true, pending: 2 })
  expect(await after.get('sales/1')).toMatchObject({ data, pending: true })
  cutter.mend()
  await expect.poll(() => after.sync.state).toMatchObject({ online: true, pending: 0 })
  const stored = await server.state.list('sales/*')
  expect(stored.map((entry) => entry.data)).toEqual(['\0', data])
})

test('a watch waits until the storage is chosen, so that its first value is kept', async () => {
  const { url, state } = await runningNode()
  await state.set('box/a', 'of the node')
  const sent: string[] = []
  let askTime: (() => void) | undefined
  class Held extends WebSocket {
    override send(text: string): void {
      sent.push(text)
      // The client chooses its storage after the answer to its question about the time.
      if (text.includes('"path":"time"')) askTime = () => super.send(text)
      else super.send(text)
    }
  }
  const client = connected(url, { offline: true, WebSocket: Held })
  await expect.poll(() => askTime).toBeDefined()
  await client.set('box/b', 'of the device')
  const watch = client.watch('box/*')
  await expect.poll(() => watch.value).toBeDefined()
  expect(sent.join()).not.toContain('"op":"watch"')
  askTime!()
  await expect.poll(() => watch.value).toHaveLength(2)
})

test('a program starts again after its writes were delivered', async () => {
  const server = await runningNode()
  const directory = scratchDir()
  for (const n of [1, 2, 3]) {
    const client = connected(server.url, { offline: true, directory })
    await client.set(`sales/${n}`, n)
    await expect.poll(() => client.sync.state.pending).toBe(0)
    await expect.poll(() => logOf(directory)).toMatch(/"outbox","\w+",null/)
    await client.close()
  }
  expect(await server.state.list('sales/*')).toHaveLength(3)
})

async function logOf(directory: string): Promise<string> {
  const name = (await readdir(directory)).find((file) => file.endsWith('.log'))!
  return readFile(`${directory}/${name}`, 'utf8')
}

/** Writes sales without end, and tells each that is kept. */
const TILL = `
  import { connect } from 'skerry/client'
  import { WebSocket } from 'ws'
  const [host, directory] = process.argv.slice(2)
  const client = connect(host, { offline: true, directory, WebSocket })
  for (let n = 0; ; n++) {
    const { path } = await client.push('sales/*', n)
    process.stdout.write(path + '\\n')
  }
`

test('a program that is killed while it writes loses no stored write, and its directory is free at once', async () => {
  const { server, cutter } = await cutLine()
  const directory = scratchDir()
  const till = spawn(process.execPath, ['--input-type=module', '-', cutter.host, directory], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => void till.kill('SIGKILL'))
  till.stdin.end(TILL)
  let told = ''
  till.stdout.on('data', (bytes: Buffer) => (told += bytes.toString()))
  await expect.poll(() => told.split('\n').length).toBeGreaterThan(50)
  till.kill('SIGKILL')
  await once(till, 'close')
  const paths = told.split('\n').slice(0, -1)
  const after = connected(cutter.host, { offline: true, directory })
  cutter.mend()
  await expect.poll(() => after.sync.state).toMatchObject({ online: true, pending: 0 })
  const held = (await server.state.list('sales/*')).map(({ path }) => path)
  expect(held).toEqual(expect.arrayContaining(paths))
})

test('a torn end and a damaged line of the file cost no other write', async () => {
  const { cutter } = await cutLine()
  const directory = scratchDir()
  const before = connected(cutter.host, { offline: 'till', directory })
  for (const n of [1, 2, 3]) await before.set(`sales/${n}`, `number ${n}`)
  await before.close()
  const [name] = (await readdir(directory)).filter((file) => file.endsWith('.log'))
  const file = `${directory}/${name}`
  await writeFile(file, (await readFile(file, 'utf8')).replace('number 2', 'number 9'))
  await appendFile(file, 'deadbeef [["outbox","beginning of a')
  const after = connected(cutter.host, { offline: 'till', directory })
  await expect.poll(() => after.sync.state).toMatchObject({ ready: true, pending: 2 })
  expect((await after.get('sales/3'))?.data).toBe('number 3')
  expect((await readdir(directory)).some((left) => left.includes('.damaged-'))).toBe(true)
})

const FULL = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })

async function spiedSync() {
  const handle = await open(`${scratchDir()}/other`, 'w')
  await handle.close()
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'datasync')
  onTestFinished(() => void sync.mockRestore())
  return sync
}

async function openOutbox() {
  const directory = scratchDir()
  const storage = storageOf(system, 'till', directory)
  onTestFinished(() => storage.close())
  await storage.open()
  const store = new OutboxStore(storage)
  return {
    directory,
    sell: (stamp: bigint, data = '') =>
      store.append((record) => [record, { kind: 'set', path: 'sale', data, stamp }]),
    stamps: async () => (await store.outgoing()).writes.map(({ stamp }) => stamp),
  }
}

/** Data that makes the log due for compaction. */
const LARGE = 'x'.repeat(1024 * 1024)

test('a delivery never sees a write that the disk then refuses', async () => {
  const { sell, stamps } = await openOutbox()
  const sync = await spiedSync()
  sync.mockRejectedValueOnce(FULL)
  expect(await Promise.allSettled([sell(1n), stamps()])).toMatchObject([
    { reason: FULL },
    { value: [] },
  ])
})

test('a compaction does not keep a write that the disk then refuses', async () => {
  const { sell, stamps } = await openOutbox()
  let second: Promise<unknown> | undefined
  const sync = await spiedSync()
  sync.mockImplementationOnce(async () => void (second = sell(2n)))
  sync.mockResolvedValueOnce().mockRejectedValueOnce(FULL)
  await sell(1n, LARGE)
  await expect(second).rejects.toBe(FULL)
  expect(await stamps()).toEqual([1n])
})

test('a compaction that fills the disk gives the space back', async () => {
  const { directory, sell, stamps } = await openOutbox()
  const sync = await spiedSync()
  sync.mockResolvedValueOnce().mockRejectedValueOnce(FULL)
  await sell(1n, LARGE)
  expect(sync).toHaveBeenCalledTimes(2)
  expect(await readdir(directory)).not.toContain('till.log.new')
  expect(await stamps()).toEqual([1n])
})

test('a write that cannot be rolled back says so, and does not pass for one to repeat on a full disk', async () => {
  const { sell } = await openOutbox()
  const sync = await spiedSync()
  sync.mockRejectedValueOnce(FULL)
  const truncate = vi.spyOn(files, 'truncate').mockRejectedValueOnce(FULL)
  onTestFinished(() => truncate.mockRestore())
  const error = await sell(1n).catch((thrown: unknown) => thrown)
  expect(String(error)).toContain('may still take effect')
  expect(isFull(error)).toBe(false)
})

test('a write that the disk refuses fails and is not kept, on Windows too, and the next write succeeds', async () => {
  truncateAsOnWindows()
  const { cutter } = await cutLine()
  const directory = scratchDir()
  const client = connected(cutter.host, { offline: true, directory })
  await client.set('sales/1', 1)
  const sync = (await spiedSync()).mockRejectedValue(FULL)
  await expect(client.set('sales/2', 2)).rejects.toMatchObject({ code: 'SKERRY_STORAGE_FAILED' })
  sync.mockRestore()
  expect((await client.set('sales/3', 3)).outcome).toBe('pending')
  await client.close()
  const after = connected(cutter.host, { offline: true, directory })
  await expect.poll(() => after.sync.state).toMatchObject({ ready: true, pending: 2 })
  expect((await after.get('sales/3'))?.data).toBe(3)
  await expect(after.get('sales/2')).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
})

test('close delivers pending writes, and returns how many remain undelivered', async () => {
  const { server, cutter } = await cutLine()
  const directory = scratchDir()
  const away = connected(cutter.host, { offline: true, directory })
  await away.set('sales/1', 1)
  await expect.poll(() => away.sync.state.lastError).toBeDefined()
  expect(await away.close()).toBe(1)
  cutter.mend()
  const back = connected(cutter.host, { offline: true, directory })
  await back.set('sales/2', 2)
  expect(await back.close()).toBe(0)
  expect(await server.state.list('sales/*')).toHaveLength(2)
})

test('erase refuses while writes are on this device only, unless it is told to remove them', async () => {
  const { cutter } = await cutLine()
  const client = connected(cutter.host, { offline: true })
  await client.set('sales/1', 1)
  await expect.poll(() => client.sync.state.lastError).toBeDefined()
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  expect((await client.get('sales/1'))?.data).toBe(1)
  await client.erase({ unsent: true })
  await expect(client.get('sales/1')).rejects.toMatchObject({ code: 'SKERRY_CLIENT_CLOSED' })
})

test('a second process cannot use a directory that is in use, and reports that', async () => {
  const { cutter } = await cutLine()
  const directory = scratchDir()
  const first = connected(cutter.host, { offline: true, directory })
  await first.set('sales/1', 1)
  const script = `
    import { connect } from 'skerry/client'
    import { WebSocket } from 'ws'
    const [host, directory] = process.argv.slice(2)
    const client = connect(host, { offline: true, directory, WebSocket })
    await client.set('sales/2', 2).catch((error) => console.log(error.code, error.message))
    process.exit()
  `
  const link = `${scratchDir()}/current`
  await symlink(directory, link)
  const second = spawn(process.execPath, ['--input-type=module', '-', cutter.host, link], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  second.stdin.end(script)
  const [said] = (await once(second.stdout, 'data')) as [Buffer]
  expect(said.toString()).toMatch(/^SKERRY_STORAGE_FAILED .*another process uses/)
})

test('erase refuses also when the connection fails before the storage is read', async () => {
  const token = (): typeof SAME_USER => SAME_USER
  const options = { offline: true, directory: scratchDir(), token }
  const { url } = await runningNode()
  const before = connected(url, options)
  await before.push('sales/*', 12)
  await before.close()
  expect(await connected(url, options).close()).toBe(1)
  await expect(connected(url, options).erase()).rejects.toMatchObject({
    code: 'SKERRY_WRITES_UNSENT',
  })
})
