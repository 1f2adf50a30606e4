import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { openDatabase } from '../../../src/store/sqlite/driver.ts'
import { openEngine } from '../../../src/store/sqlite.ts'
import { smallDisk } from '../../faults/small-disk.ts'
import { runningNode } from '../../server/running.ts'
import { scratchDir, serve, SkerryCommand } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'

/** A node in this process, for tests that neither kill it nor need another process to hold its directory. */
const onDisk = (data: string, options: ServerOptions = {}) =>
  runningNode({ memory: false, data, ...options })

const epochOf = async (url: string): Promise<string> =>
  ((await (await fetch(`${url}/_skerry/status`)).json()) as { epoch: string }).epoch

async function write(url: string, count: number, value: string): Promise<void> {
  await Promise.all(
    Array.from({ length: count }, (_, n) =>
      fetch(`${url}/users/u${n}`, { method: 'POST', body: value }),
    ),
  )
}

test('a backup taken during writes is complete, and restores a consistent point in time', async () => {
  const directory = scratchDir()
  const [data, backup, restored] = ['data', 'backup', 'restored'].map((name) =>
    join(directory, name),
  ) as [string, string, string]
  const live = await serve('--data', data)
  await write(live.url, 300, '"before"')
  const later = write(live.url, 300, '"after"')
  // The directory is in use: the backup comes from the node that has it.
  const taken = await run(['backup', backup, '--data', data, '--url', live.url])
  expect(taken).toMatchObject({ code: 0, stderr: '' })
  await later
  const made = await run(['restore', backup, '--data', restored])
  expect(made.code).toBe(0)

  const back = await onDisk(restored)
  const listed = (await (await fetch(`${back.url}/users/*`)).json()) as { data: string }[]
  expect(listed).toHaveLength(300)
  expect(new Set(listed.map(({ data }) => data)).size).toBeLessThanOrEqual(2)
  expect(back.id).toBe(live.id)
  expect(await epochOf(back.url)).not.toBe(await epochOf(live.url))
})

test('a node restored from a backup catches up with its peer, and the peer loses no entries', async () => {
  const directory = scratchDir()
  const [data, backup, restored] = ['data', 'backup', 'restored'].map((name) =>
    join(directory, name),
  ) as [string, string, string]
  const leader = await runningNode()
  const node = await serve('--data', data, '--leader', leader.url)
  const listOf = async (url: string) => (await fetch(`${url}/users/*`)).text()
  await write(node.url, 20, '"old"')
  await run(['backup', backup, '--url', node.url])
  await write(node.url, 40, '"new"')
  await expect.poll(async () => listOf(leader.url)).toBe(await listOf(node.url))
  node.command.kill('SIGKILL')
  await node.command.ending()

  await run(['restore', backup, '--data', restored])
  const back = await onDisk(restored, { leader: leader.url })
  await expect.poll(async () => listOf(back.url)).toBe(await listOf(leader.url))
  expect(JSON.parse(await listOf(leader.url))).toHaveLength(40)
})

test('the data directory of a stopped node can be backed up', async () => {
  const directory = scratchDir()
  const data = join(directory, 'data')
  const node = await onDisk(data)
  await write(node.url, 5, '1')
  await node.close()
  const { code, stdout } = await run(['backup', join(directory, 'b'), '--data', data])
  expect(code).toBe(0)
  expect(JSON.parse(stdout)).toMatchObject({ event: 'backup', format: 2 })
})

test('an incomplete or invalid backup is refused, and nothing is restored from it', async () => {
  const directory = scratchDir()
  const backup = join(directory, 'backup')
  const { url } = await runningNode()
  await write(url, 50, '"value"')
  await run(['backup', backup, '--url', url])
  const restored = join(directory, 'restored')
  truncateSync(join(backup, 'records.msgpack.gz'), 200)
  const cut = await run(['restore', backup, '--data', restored])
  expect(cut.stderr).toMatch(/^SKERRY_BACKUP_INVALID: /)
  const none = await run(['restore', directory, '--data', restored])
  expect(none.stderr).toMatch(/^SKERRY_BACKUP_INVALID: .*backup\.json/)
  expect([cut.code, none.code]).toEqual([1, 1])
  expect(existsSync(restored)).toBe(false)
  expect(readdirSync(directory)).toEqual(['backup'])
})

test("a backup refuses a target that is not empty, and backup and check refuse a source without a node's data", async () => {
  const directory = scratchDir()
  writeFileSync(join(directory, 'letter'), 'dear')
  const { url } = await runningNode()
  const onto = await run(['backup', directory, '--url', url])
  expect(onto).toMatchObject({ code: 1, stdout: '' })
  expect(onto.stderr).toMatch(/^SKERRY_DIR_NOT_EMPTY: /)
  expect(readdirSync(directory)).toEqual(['letter'])
  const none = /^SKERRY_DATA_DIR_UNREADABLE: .* it holds no data of a node/
  for (const data of [join(directory, 'nix'), directory]) {
    const backup = await run(['backup', scratchDir(), '--data', data])
    expect(backup.stderr).toMatch(none)
    expect((await run(['check', data])).stderr).toMatch(none)
  }
  expect(readdirSync(directory)).toEqual(['letter'])
})

test('a restore reuses an existing directory, and refuses one in which another restore is running', async () => {
  const directory = scratchDir()
  const [backup, data] = [join(directory, 'backup'), join(directory, 'data')]
  const { url } = await runningNode()
  await write(url, 5, '1')
  await run(['backup', backup, '--url', url])
  // A volume of a container is such a directory, and nothing may be written beside it.
  mkdirSync(data)
  const { ino } = statSync(data)
  const other = await openEngine(join(data, 'restoring'))
  const second = await run(['restore', backup, '--data', data])
  expect(second.stderr).toMatch(/^SKERRY_DATA_DIR_IN_USE: /)
  expect(readdirSync(join(data, 'restoring'))).toContain('CURRENT')
  await other.close()

  expect(await run(['restore', backup, '--data', data])).toMatchObject({ code: 0, stderr: '' })
  expect(statSync(data)).toMatchObject({ ino })
  expect(statSync(data).mode & 0o077).toBe(0)
  expect(readdirSync(data)).not.toContain('restoring')
  expect((await run(['check', data])).stdout).toBe(`${data} is whole\n`)
})

test('a restore onto a disk that is too small fails with that reason', async (context) => {
  const disk = smallDisk(2)
  if (disk === undefined) return context.skip('a small file system can only be mounted as root')
  const backup = join(scratchDir(), 'backup')
  const { url } = await runningNode()
  await write(url, 30, JSON.stringify(randomBytes(100_000).toString('base64')))
  await run(['backup', backup, '--url', url])
  const { code, stderr } = await run(['restore', backup, '--data', disk])
  expect(stderr).toMatch(/^SKERRY_FILE_FAILED: .*(No space left on device|disk is full)\n$/)
  expect(code).toBe(1)
  expect(readdirSync(disk)).toEqual([])
})

test('a node does not hand out its data as the backup of another directory', async () => {
  const directory = scratchDir()
  const [mine, other] = [join(directory, 'mine'), join(directory, 'other')]
  await serve('--data', mine)
  const { url } = await onDisk(other)
  const { code, stderr } = await run(['backup', join(directory, 'b'), '--data', mine, '--url', url])
  expect(stderr).toMatch(/^SKERRY_BACKUP_ELSEWHERE: /)
  expect(code).toBe(1)
})

test(
  'a node is restored with its events, its hints and its registry',
  { timeout: 300_000 },
  async () => {
    const directory = scratchDir()
    const [data, backup, restored, dataOfPeer] = ['data', 'backup', 'restored', 'peer'].map(
      (name) => join(directory, name),
    ) as [string, string, string, string]
    // A restored registry waits out one lease. No step below needs a lease to hold.
    const flags = ['--replication-factor=2', '--heartbeat-interval-ms=250', '--lease-ms=2000']
    const node = await serve('--data', data, '--id=x', '--cluster=c', ...flags)
    const peer = (url: string) =>
      serve('--data', dataOfPeer, '--id=y', '--cluster=c', `--registry=${url}`, ...flags)
    const away = await peer(node.url)
    await expect.poll(async () => (await eventsOf(node.url)).peers).toBe(1)
    const both = await put(node.url, 'both', 'ALL')
    away.command.kill('SIGKILL')
    await away.command.ending()
    const hinted = await put(node.url, 'hinted', 'ONE')
    await expect.poll(async () => (await eventsOf(node.url)).hints).toBe(1)

    const taken = await run(['backup', backup, '--data', data, '--url', node.url])
    const manifest = JSON.parse(taken.stdout) as { parts: Record<string, number> }
    expect(Object.keys(manifest.parts)).toEqual(['hints', 'events', 'cluster', 'store'])
    const missed = await put(node.url, 'missed', 'ONE')
    node.command.kill('SIGKILL')
    await node.command.ending()

    expect(await run(['restore', backup, '--data', restored])).toMatchObject({
      code: 0,
      stderr: '',
    })
    const back = await serve('--data', restored, '--id=x', '--cluster=c', ...flags)
    expect(await eventsOf(back.url)).toMatchObject({ hints: 1 })
    // Members come from the registry, which came from the backup.
    await expect.poll(async () => (await eventsOf(back.url)).peers).toBe(1)
    const other = await peer(back.url)
    await expect.poll(async () => (await eventsOf(back.url)).hints).toBe(0)
    for (const { url } of [back, other]) {
      expect(await replica(url, both)).toBe('"both"')
      expect(await replica(url, hinted)).toBe('"hinted"')
      // It was on the lost disk only: nobody invents it.
      expect(await replica(url, missed)).toMatch(/SKERRY_NOT_FOUND/)
    }
    const { code, stdout } = await run(['events', 'repair', '--json', '--url', back.url])
    expect(code).toBe(0)
    expect(JSON.parse(stdout)).toMatchObject({ events: 2, missing: 0, unconfirmed: 0 })
  },
)

async function eventsOf(url: string): Promise<{ peers: number; hints: number }> {
  const response = await fetch(`${url}/_skerry/events/status`)
  return (await response.json()) as { peers: number; hints: number }
}

async function put(url: string, event: string, level: string): Promise<string> {
  const request = { method: 'POST', body: JSON.stringify(event) }
  const response = await fetch(`${url}/_skerry/events?level=${level}`, request)
  return ((await response.json()) as { key: string }).key
}

/** What this one node has under the key. */
async function replica(url: string, key: string): Promise<string> {
  return (await fetch(`${url}/_skerry/events/replicas/${key}`)).text()
}

test('a backup of a data directory fails for records that the disk has lost, and so does its restore', async () => {
  const [data, backup] = [join(scratchDir(), 'data'), join(scratchDir(), 'backup')]
  const node = await onDisk(data)
  await write(node.url, 3, '1')
  await node.close()
  // As the first start after the damage leaves it.
  const database = openDatabase(join(data, 'data.sqlite'))
  database.exec("INSERT INTO losses VALUES ('the database has gaps', 1)")
  database.close()
  const { code, stderr } = await run(['backup', backup, '--data', data])
  expect(stderr).toContain('lacks records that the disk has lost (the database has gaps)')
  expect(code).toBe(1)
  expect((await run(['restore', backup, '--data', scratchDir()])).code).toBe(1)
})

test('on a terminal, backup and restore answer in words and show their progress', async () => {
  const { url } = await onDisk(scratchDir(), { id: 'shop' })
  await write(url, 3, '1')
  const [backup, restored] = [join(scratchDir(), 'a b'), scratchDir()]
  const NODE_OPTIONS =
    '--import=data:text/javascript,process.stdout.isTTY=process.stderr.isTTY=true'
  const onTerminal = (...args: string[]) => new SkerryCommand(args, { NODE_OPTIONS }).ending()
  const taken = await onTerminal('backup', backup, '--url', url)
  expect(taken.stdout).toMatch(/^Backed up \d+ records of node 'shop' to /)
  expect(taken.stdout).toContain(`skerry restore '${backup}' --data`)
  expect(taken.stderr).toMatch(/\d+ records copied so far/)
  const made = await onTerminal('restore', backup, '--data', restored)
  expect(made.stdout).toMatch(/^Restored \d+ records of node 'shop' to /)
  expect(made.stdout).toMatch(/\nIf the token file .*\nStart the node/)
  expect(made.stderr).toMatch(/\d+\/[1-9]\d* records restored/)
  const asJson = await onTerminal('restore', backup, '--data', scratchDir(), '--json')
  expect(JSON.parse(asJson.stdout)).toMatchObject({ event: 'restored', node: 'shop' })
})
