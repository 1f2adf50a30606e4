import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { open, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, type TestContext } from 'vitest'
import { createServer } from '../../src/index.ts'
import { connect } from '../../src/store/sqlite/driver.ts'
import { PAGE_BYTES } from '../../src/store/sqlite/schema.ts'
import { scratchDir, SkerryCommand } from '../cli/command.ts'
import { databaseIn, distinctText } from './files.ts'

/** Starts a node whose calls fail as the files in `faults` say; see `io-errors.c`. */
async function faultyNode(context: TestContext, faults: string, flags: readonly string[]) {
  if (process.platform !== 'linux' || spawnSync('cc', ['--version']).error) {
    context.skip('failing system calls need Linux and a C compiler')
  }
  const library = join(faults, 'io-errors.so')
  const source = fileURLToPath(new URL('io-errors.c', import.meta.url))
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, source])
  const command = new SkerryCommand(['serve', '--json', '--port=0', ...flags], {
    LD_PRELOAD: library,
    FAULTS: faults,
  })
  const { url } = JSON.parse(await command.firstLine()) as { url: string }
  const ask = async (path: string, init?: RequestInit): Promise<unknown> =>
    (await fetch(`${url}/${path}`, init)).json()
  return { command, url, ask }
}

test('a write whose sync failed is not acknowledged, and does not come to life after a crash', async (context) => {
  const [data, faults] = [scratchDir(), scratchDir()]
  const { command, url, ask } = await faultyNode(context, faults, ['--data', data])
  await ask('lamp', { method: 'POST', body: '1' })
  await writeFile(join(faults, 'sync'), '')
  expect(await ask('lamp', { method: 'POST', body: '2' })).toMatchObject({
    code: expect.stringMatching(/^SKERRY_(WRITE_UNSETTLED|STORE_FAILED)$/) as string,
  })
  await rm(join(faults, 'sync'))
  await expect.poll(async () => (await fetch(`${url}/readyz`)).status).toBe(200)
  expect(await ask('lamp')).toMatchObject({ data: 1 })
  command.kill('SIGKILL')
  await command.ending()
  const again = await createServer({ data, port: 0 })
  onTestFinished(() => again.close())
  expect((await again.state.get('lamp'))?.data).toBe(1)
})

test('writes after a failed sync outlive a crash, even if the disk never got the pages of the failed one', async (context) => {
  const [data, faults] = [scratchDir(), scratchDir()]
  const { command, url, ask } = await faultyNode(context, faults, ['--data', data])
  await ask('lamp', { method: 'POST', body: '1' })
  const log = `${databaseIn(data)}-wal`
  await writeFile(join(faults, 'sync'), '')
  // Spare the first pages after the synced ones, where the node tries the disk again and again.
  const lostFrom = (await stat(log)).size + 2 * PAGE_BYTES
  await ask('desk', { method: 'POST', body: JSON.stringify(distinctText(1).repeat(100)) })
  const file = await open(log, 'r+')
  await file.write(Buffer.alloc(2 * PAGE_BYTES), 0, undefined, lostFrom)
  await file.close()
  await rm(join(faults, 'sync'))
  await expect.poll(async () => (await fetch(`${url}/readyz`)).status).toBe(200)
  await ask('lamp', { method: 'POST', body: '2' })
  command.kill('SIGKILL')
  await command.ending()
  const again = await createServer({ data, port: 0 })
  onTestFinished(() => again.close())
  expect(await again.state.list('*')).toMatchObject([{ path: 'lamp', data: 2 }])
  expect(again.status().lostWrites).toBeUndefined()
})

test('another program neither sees a commit before its sync nor commits behind it, and keeps its snapshot if that sync fails', async (context) => {
  const [data, faults] = [scratchDir(), scratchDir()]
  const { url, ask } = await faultyNode(context, faults, ['--data', data])
  await ask('lamp', { method: 'POST', body: '1' })
  const [report, tool] = [connect(databaseIn(data), true), connect(databaseIn(data))]
  onTestFinished(() => [report, tool].forEach((each) => each.close()))
  tool.database.exec('PRAGMA busy_timeout = 0')
  await writeFile(join(faults, 'hang'), '')
  const answer = ask('desk', { method: 'POST', body: JSON.stringify(distinctText(1).repeat(100)) })
  await expect.poll(() => existsSync(join(faults, 'hanging'))).toBe(true)
  report.begin()
  expect(() => tool.run('CREATE TABLE ticks (n)')).toThrow('database is locked')
  await writeFile(join(faults, 'sync'), '')
  await rm(join(faults, 'hang'))
  expect(await answer).toMatchObject({ code: 'SKERRY_WRITE_UNSETTLED' })
  await rm(join(faults, 'sync'))
  await expect.poll(async () => (await fetch(`${url}/readyz`)).status).toBe(200)
  await ask('chair', { method: 'POST', body: JSON.stringify(distinctText(2).repeat(100)) })
  expect([...report.rows('SELECT path FROM entries')]).toEqual([['lamp']])
  expect(report.get('PRAGMA integrity_check')).toEqual(['ok'])
})

test.for([
  ['the scrub', []],
  ['the start itself', ['--nodes-key', 'stock/*']],
] as const)(
  'a node salvages its database when %s meets an unreadable page, and fetches the rest from a peer',
  async ([, flags], context) => {
    const [data, faults] = [scratchDir(), scratchDir()]
    const leader = await createServer({ memory: true, port: 0 })
    onTestFinished(() => leader.close())
    await leader.listen()
    for (let at = 0; at < 200; at++) await leader.state.set(`stock/${at + 100}`, distinctText(at))
    const first = await createServer({ data, port: 0, leader: leader.url })
    await first.listen()
    await expect.poll(async () => (await first.state.list('stock/*')).length).toBe(200)
    await first.close()
    const file = databaseIn(data)
    const at = (await readFile(file)).indexOf(distinctText(100))
    await writeFile(join(faults, `read-${(await stat(file)).ino}-${at - (at % PAGE_BYTES)}`), '')

    const { ask } = await faultyNode(context, faults, [
      '--data',
      data,
      '--leader',
      leader.url,
      ...flags,
    ])
    await expect
      .poll(() => ask('_skerry/status'))
      .toMatchObject({ lostWrites: "data.sqlite can't be read in full" })
    await expect.poll(() => ask('stock/*')).toHaveLength(200)
    expect(await ask('stock/200')).toMatchObject({ data: distinctText(100) })
  },
)
