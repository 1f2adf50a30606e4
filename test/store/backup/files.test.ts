import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkData } from '../../../src/store/backup/check.ts'
import { restingBackup, writeBackup } from '../../../src/server/backup/backup.ts'
import { fillingOf } from '../../../src/server/health/filling.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { smallDisk } from '../../faults/small-disk.ts'
import { onDisk, stored } from '../../features/files/scene.ts'

test('check and both kinds of backup list a missing and a damaged file, and no intact one', async () => {
  const data = scratchDir()
  const node = await onDisk({ data })
  for (const size of [0, 600_000]) await stored(node, `whole/${size}`, size)
  expect(await node.backupTo(scratchDir())).not.toHaveProperty('faultyFiles')
  const [damaged, missing] = [
    await stored(node, 'checks/1', 100),
    await stored(node, 'checks/2', 100),
  ]
  writeFileSync(join(data, 'files', damaged.$file), Buffer.alloc(100))
  rmSync(join(data, 'files', missing.$file))
  const faultyFiles = [
    { file: damaged.$file, fault: 'damaged', path: 'checks/1' },
    { file: missing.$file, fault: 'missing', path: 'checks/2' },
  ]
  const { stdout, stderr } = await run(['backup', scratchDir(), '--url', node.url])
  expect(JSON.parse(stdout)).toMatchObject({ faultyFiles })
  expect(stderr).toContain('lacks 2 missing or damaged files')
  await node.close()
  expect(await writeBackup(scratchDir(), restingBackup(data))).toMatchObject({ faultyFiles })
  const files = faultyFiles.map(
    ({ file, fault, path }) =>
      expect.stringContaining(`${file}, a file of ${path}, is ${fault}`) as string,
  )
  expect(await checkData(data)).toEqual([{ part: 'files', files, paths: [], others: 0 }])
})

test('a backup reports that its target disk is too full', async (context) => {
  const disk = smallDisk(1) ?? context.skip('no file system may be mounted here')
  const node = await onDisk()
  await stored(node, 'checks/1', 3_000_000)
  await expect(node.backupTo(join(disk, 'monday'))).rejects.toThrow('its disk is full')
})

test('disk usage is listed by part, the largest first', async () => {
  const data = scratchDir()
  mkdirSync(join(data, 'files'))
  const sizes = {
    'files/a': 900_000,
    'data.sqlite': 200_000,
    'data.damaged': 300_000,
    'index-1': 10,
  }
  for (const [name, size] of Object.entries(sizes))
    writeFileSync(join(data, name), Buffer.alloc(size))
  const parts = await fillingOf(data, 2_000_000)
  expect(parts!.map(([what, bytes]) => `${what} ${Math.round(bytes / 1e5)}`)).toEqual([
    'files 9',
    'what lies outside of the data directory 6',
    'copies that were set aside 3',
    'entries and their history 2',
  ])
})
