import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { connect } from '../../src/store/sqlite/driver.ts'
import { scratchDir, serve } from '../cli/command.ts'
import { directory } from '../server/directory.ts'
import { smallDisk } from './small-disk.ts'
import { distinctText, flipBits, sortLog } from './files.ts'

/** Limits how large files of the process may get: its disk is full then, as far as it can tell. */
function limitFiles(pid: number, bytes: number | 'unlimited'): void {
  execFileSync('prlimit', [`--pid=${pid}`, `--fsize=${bytes}:unlimited`])
}

const post = async (url: string, body: string) =>
  (await fetch(url, { method: 'POST', body })).status

const codeOf = async (response: Response) => ((await response.json()) as { code: string }).code

test('after a failed write the node goes on without a restart, and what it acknowledges then stays', async () => {
  const data = scratchDir()
  const node = await serve('--data', data)
  expect(await post(`${node.url}/before`, '"kept"')).toBe(200)
  limitFiles(node.pid, 1_025_024)
  const large = JSON.stringify('x'.repeat(700_000))
  const statuses: number[] = []
  while (statuses.at(-1) !== 503)
    statuses.push(await post(`${node.url}/large/${statuses.length}`, large))

  const ready = await fetch(`${node.url}/readyz`)
  expect([ready.status, await codeOf(ready)]).toEqual([503, 'SKERRY_STORE_FAILED'])
  expect(await (await fetch(`${node.url}/before`)).text()).toContain('kept')
  const refused = await fetch(`${node.url}/small`, { method: 'POST', body: '1' })
  expect([refused.status, await codeOf(refused)]).toEqual([503, 'SKERRY_STORE_FAILED'])

  limitFiles(node.pid, 'unlimited')
  await expect.poll(async () => (await fetch(`${node.url}/readyz`)).status).toBe(200)
  expect(await post(`${node.url}/after`, '"kept too"')).toBe(200)
  node.command.kill('SIGKILL')
  await node.command.ending()

  const again = await serve('--data', data)
  for (const path of ['before', 'after']) {
    expect((await fetch(`${again.url}/${path}`)).status, path).toBe(200)
  }
  for (const [at, status] of statuses.entries()) {
    if (status === 200) expect((await fetch(`${again.url}/large/${at}`)).status).toBe(200)
  }
})

test('while its files are out of reach a node is not ready, and goes on by itself once they are back', async () => {
  const data = join(await directory(), 'data')
  const open = async () => {
    const node = await createServer({ data, port: 0 })
    await node.listen()
    return node
  }
  const node = await open()
  await node.state.set('before', 1)
  await rename(data, `${data}.moved`)
  await expect(node.state.set('meanwhile', 1)).rejects.toThrow('the disk')
  const ready = await fetch(`${node.url}/readyz`)
  expect([ready.status, await codeOf(ready)]).toEqual([503, 'SKERRY_STORE_FAILED'])
  expect((await node.state.get('before'))?.data).toBe(1)

  await rename(`${data}.moved`, data)
  await expect.poll(async () => (await fetch(`${node.url}/readyz`)).status).toBe(200)
  await node.state.set('after', 1)
  await node.close()
  const again = await open()
  onTestFinished(() => again.close())
  for (const path of ['before', 'after']) expect(await again.state.get(path), path).toBeDefined()
})

test('a node whose disk is full reads on and takes deletes, and all writes once there is room', async (context) => {
  const disk = smallDisk(40)
  if (disk === undefined) return context.skip('a small file system can only be mounted as root')
  const data = join(disk, 'data')
  // Of some other program, which has filled the disk.
  const foreign = join(disk, 'foreign')
  await writeFile(foreign, randomBytes(24 * 1024 * 1024))
  const node = await serve('--data', data)
  const large = JSON.stringify(randomBytes(400_000).toString('base64'))
  const kept: string[] = []
  // Smaller writes may still fit after a failed one. They go on until only the reserve for deletes is left.
  for (let at = 0, full = false; !full; at++) {
    const answer = await fetch(`${node.url}/large/${at}`, { method: 'POST', body: large })
    if (answer.ok) {
      await answer.arrayBuffer()
      kept.push(`large/${at}`)
    } else full = (await codeOf(answer)) === 'SKERRY_STORE_FULL'
  }
  const ready = await fetch(`${node.url}/readyz`)
  expect([ready.status, await codeOf(ready)]).toEqual([503, 'SKERRY_STORE_FULL'])
  const refused = await fetch(`${node.url}/small`, { method: 'POST', body: '1' })
  expect([refused.status, await codeOf(refused)]).toEqual([503, 'SKERRY_STORE_FULL'])
  for (const path of kept) {
    expect(await (await fetch(`${node.url}/${path}`)).text(), path).toContain(`"path":"${path}"`)
  }

  const gone = kept.splice(0, 5)
  for (const path of gone) {
    expect((await fetch(`${node.url}/${path}`, { method: 'DELETE' })).ok, path).toBe(true)
  }
  await rm(foreign)
  await expect.poll(async () => (await fetch(`${node.url}/readyz`)).status).toBe(200)
  expect(await post(`${node.url}/small`, '"after"')).toBe(200)
  node.command.kill('SIGKILL')
  await node.command.ending()
  const again = await serve('--data', data)
  const paths = (await (await fetch(`${again.url}/large/*`)).json()) as { path: string }[]
  expect(new Set(paths.map(({ path }) => path))).toEqual(new Set(kept))
  expect(await (await fetch(`${again.url}/small`)).text()).toContain('after')
})

test('deletes on a full disk wait for a long reader, instead of filling the reserve with the log', async (context) => {
  const disk = smallDisk(24)
  if (disk === undefined) return context.skip('a small file system can only be mounted as root')
  const data = join(disk, 'data')
  const node = await createServer({ data, port: 0 })
  onTestFinished(() => node.close())
  const codeOrOk = (write: Promise<unknown>) =>
    write.then(() => 'ok').catch(({ code }: { code: string }) => code)
  const paths = Array.from({ length: 1000 }, (_, at) => `small/${at}`)
  await node.state.batch(paths.map((path) => ({ op: 'set', path, data: 1 })))
  for (let at = 0, code = 'ok'; code !== 'SKERRY_STORE_FULL'; at++) {
    code = await codeOrOk(node.state.set(`large/${at}`, randomBytes(75_000).toString('base64')))
    if (code === 'ok') paths.push(`large/${at}`)
    else await turnEnd()
  }
  const reader = connect(join(data, 'data.sqlite'), true)
  reader.begin()
  let code = 'ok'
  while (code === 'ok' && paths.length > 0) code = await codeOrOk(node.state.delete(paths.pop()!))
  expect(code).toBe('SKERRY_STORE_FULL')
  reader.close()
  await expect.poll(() => codeOrOk(node.state.set('after', 1))).toBe('ok')
})

test('data damaged by a flipped bit is served to nobody, overwrites nothing, and comes back from a peer at once', async () => {
  const data = scratchDir()
  const values = Array.from({ length: 20 }, (_, at) => distinctText(at))
  const leader = await createServer({ memory: true, port: 0 })
  onTestFinished(() => leader.close())
  await leader.listen()
  const { url } = leader
  const open = () => createServer({ data, port: 0, leader: url })
  const first = await open()
  await first.listen()
  for (let at = 0; at < 20; at++) await first.state.set(`stock/${at}`, values[at]!)
  await expect.poll(async () => (await leader.state.list('stock/*')).length).toBe(20)
  await first.close()
  await sortLog(data)
  expect(await flipBits(data, values[7]!)).toBeGreaterThan(0)

  const alone = await createServer({ data, port: 0 })
  await expect(alone.state.get('stock/7')).rejects.toMatchObject({ code: 'SKERRY_ENTRY_DAMAGED' })
  expect(await alone.state.list('stock/*')).toHaveLength(19)
  expect(alone.status().damagedCount).toBe(1)
  await alone.close()

  const again = await open()
  onTestFinished(() => again.close())
  await again.listen()
  await expect.poll(async () => (await again.state.list('stock/*')).length).toBe(20)
  expect((await again.state.get('stock/7'))?.data).toBe(values[7])
  expect((await leader.state.get('stock/7'))?.data).toBe(values[7])
  expect(again.status().damagedCount).toBe(0)
})
