import {
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readManifest } from '../../../src/assembly/restore.ts'
import { createServer } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { ScheduledNode } from './scene.ts'

const onDisk = (data = scratchDir()) => runningNode({ memory: false, data })

test('a lone node refuses to start empty beside its backups, until they are restored or moved', async () => {
  const node = await new ScheduledNode().start()
  const backup = await node.next()
  node.data = scratchDir()
  for (let starts = 0; starts < 2; starts++)
    await expect(node.start()).rejects.toMatchObject({
      code: 'SKERRY_EMPTY_START',
      message: expect.stringContaining(backup) as string,
    })
  expect(readdirSync(node.data)).toEqual([])
  expect((await run(['restore', backup, '--data', node.data])).code).toBe(0)
  await node.start()
  await node.server.close()
  node.data = join(scratchDir(), 'missing')
  await expect(node.start()).rejects.toThrow('--backup-dir')
  renameSync(node.dir, scratchDir())
  await node.start()
})

test('a node does not start empty after a restore has failed at its token file', async () => {
  const tokenFile = join(scratchDir(), 'tokens.json')
  writeFileSync(tokenFile, '{ "tokens": [] }')
  const node = await new ScheduledNode().start({}, { tokenFile })
  const backup = await node.next()
  node.data = scratchDir()
  const flags = ['--data', node.data, '--token-file', join(tokenFile, 'below-a-file')]
  expect((await run(['restore', backup, ...flags])).stderr).toContain('SKERRY_FILE_FAILED')
  await expect(node.start()).rejects.toMatchObject({ code: 'SKERRY_EMPTY_START' })
})

test('an unreadable backup prevents an empty start, and an unfinished one does not', async () => {
  const node = await new ScheduledNode().start()
  const manifest = join(await node.next(), 'backup.json')
  node.data = scratchDir()
  writeFileSync(manifest, '{')
  await expect(node.start()).rejects.toMatchObject({ code: 'SKERRY_EMPTY_START' })
  rmSync(manifest)
  await node.start()
})

test('a follower starts empty beside its backups, and only --force restores the next one', async () => {
  const node = await new ScheduledNode().start()
  const good = await node.next()
  node.data = scratchDir()
  await node.start({}, { leader: (await runningNode()).url })
  const data = scratchDir()
  const restore = ['restore', await node.next(), '--data', data]
  const refused = await run(restore)
  expect(refused.code).toBe(1)
  expect(refused.stderr).toMatch(/^SKERRY_BACKUP_OF_EMPTY_START: /)
  expect(refused.stderr).toContain(good)
  expect(readdirSync(data)).toEqual([])
  expect((await run([...restore, '--force'])).code).toBe(0)
})

test('with --keep, the backups of an empty start are refused too, and those after a restore are not', async () => {
  const dir = scratchDir()
  const backUp = async ({ url }: { url: string }) => {
    const { stdout } = await run(['backup', dir, '--keep', '5', '--url', url])
    return (JSON.parse(stdout) as { dir: string }).dir
  }
  const first = await onDisk()
  await first.state.set('a', 1)
  const good = await backUp(first)
  const empty = await onDisk()
  for (let runs = 0; runs < 2; runs++) {
    const { code, stderr } = await run(['restore', await backUp(empty), '--data', scratchDir()])
    expect(code).toBe(1)
    expect(stderr).toContain(good)
  }
  const data = scratchDir()
  expect((await run(['restore', good, '--data', data])).code).toBe(0)
  const later = await backUp(await onDisk(data))
  expect((await run(['restore', later, '--data', scratchDir()])).code).toBe(0)
})

test('backups inside the data directory are refused before it is opened, also behind a link', async () => {
  const data = scratchDir()
  const link = join(scratchDir(), 'link')
  symlinkSync(data, link)
  for (const dir of [data, join(data, 'backups'), join(link, 'backups')])
    await expect(createServer({ data, backup: { dir } })).rejects.toThrow('a folder outside of it')
  expect(readdirSync(data)).toEqual([])
})

test('with a damaged entry, each backup, an export and a restore write the rest, and fail', async () => {
  const node = await new ScheduledNode().start()
  await node.next()
  for (const id of [1, 2]) await node.server.state.set(`invoices/${id}`, { cents: 100 * id })
  await node.server.close()
  const file = join(node.data, 'data.sqlite')
  const damaged = readFileSync(file, 'latin1').replaceAll('{"cents":200}', '{"cents":208}')
  writeFileSync(file, damaged, 'latin1')
  const { url } = (await node.start()).server
  const backup = scratchDir()
  for (const target of [backup, '--now']) {
    const { code, stderr } = await run(['backup', target, '--url', url])
    expect(code).toBe(1)
    expect(stderr).toMatch(/SKERRY_BACKUP_INCOMPLETE: .* lacks 1 damaged record/)
  }
  await expect(node.server.backupTo(scratchDir())).rejects.toThrow('lacks 1 damaged record')
  const exported = join(scratchDir(), 'all.ndjson')
  expect((await run(['export', exported, '--url', url])).code).toBe(1)
  expect(readFileSync(exported, 'utf8')).toContain('invoices/1')
  const data = scratchDir()
  expect((await run(['restore', backup, '--data', data])).code).toBe(1)
  expect(await (await onDisk(data)).state.get('invoices/1')).toMatchObject({ data: { cents: 100 } })
})

test('restore, check and backup honour SKERRY_DATA, but a backup of a named node does not', async () => {
  const source = await onDisk()
  const backup = scratchDir()
  await source.backupTo(backup)
  const env = { SKERRY_DATA: scratchDir() }
  await run(['restore', backup], env)
  expect((await run(['check'], env)).stdout).toBe(`${env.SKERRY_DATA} is whole\n`)
  const backedUp = async (...flags: string[]) =>
    JSON.parse((await run(['backup', scratchDir(), ...flags], env)).stdout) as unknown
  expect(await backedUp()).toMatchObject({ node: source.id })
  const other = await runningNode()
  expect(await backedUp('--url', other.url)).toMatchObject({ node: other.id })
})

test.each([
  'restore backup --data=~/x',
  'restore backup --token-file=~/x',
  'backup ~/x',
  'export ~/x',
  'events export ~/x',
  'file get a ~/x',
  'new board ~/x',
  'token add a --admin --token-file=~/x',
  'enroll a --out=~/x',
  'follow --cursor-file=~/x',
])('skerry %s creates no folder named ~', async (line) => {
  const { code, stderr } = await run(line.split(' '))
  expect(stderr).toContain("only a shell expands '~'")
  expect(code).toBe(2)
  expect(existsSync('~')).toBe(false)
})

test.each([
  ['backup s3://bucket/app', 'to a bucket by --backup-to', 's3:'],
  ['export s3://bucket/all.ndjson', 'a path on this machine', 's3:'],
  ['restore backup --data --force', 'the path is missing', '--force'],
])('skerry %s is refused, and creates no folder', async (line, cause, folder) => {
  const { code, stderr } = await run(line.split(' '))
  expect(stderr).toContain(cause)
  expect(code).toBe(2)
  expect(existsSync(folder)).toBe(false)
})

test('the backup at the start has the registry, and so has one before the start', async () => {
  const cluster = { name: 'c' }
  const node = await new ScheduledNode().start({}, { cluster })
  expect((await readManifest(await node.next())).parts).toHaveProperty('cluster')
  await node.server.close()
  const unstarted = await createServer({ data: node.data, cluster })
  const { parts } = await unstarted.backupTo(scratchDir())
  await unstarted.close()
  expect(parts!['cluster']).toBeGreaterThan(0)
  expect((await run(['check', node.data])).code).toBe(0)
})

test('the status says that there is no backup, which is no finding', async () => {
  const node = await onDisk()
  const status = (...flags: string[]) => run(['status', '--url', node.url, ...flags])
  expect((await status()).stdout).toMatch(/^backup +no backup; /m)
  expect((await status('--check')).code).toBe(0)
  await node.backupTo(scratchDir())
  await expect.poll(async () => (await status()).stdout).toMatch(/^backup +last on /m)
})
