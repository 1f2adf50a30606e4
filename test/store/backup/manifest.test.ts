import { readFile, writeFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { writeBackup } from '../../../src/server/backup/backup.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { joinedBackup } from '../../../src/store/backup/joined.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'

describe('a backup', () => {
  test.each([
    [/does not know/, ['..', 'store']],
    [/names no node/, ['events']],
  ])('is not written if it %s', async (why, names) => {
    const { store } = await runningNode()
    const folder = await directory()
    const parts = names.map((name) => [name, store.backup()] as const)
    await expect(writeBackup(folder, joinedBackup(parts))).rejects.toThrow(why)
    await expect(readFile(`${folder}/backup.json`)).rejects.toThrow(/ENOENT/)
  })

  test('is not restored from a folder without a manifest, and the error names the likely cause', async () => {
    const folder = await directory()
    await expect(restoreBackup(folder, `${folder}/data`)).rejects.toThrow(/not a finished.*--keep/)
  })

  test.each([{ format: 3 }, { sha256: 1 }])(
    'is not restored with %j in its manifest',
    async (change) => {
      const { store } = await runningNode()
      const folder = await directory()
      const manifest = await writeBackup(folder, store.backup())
      await writeFile(`${folder}/backup.json`, JSON.stringify({ ...manifest, ...change }))
      await expect(restoreBackup(folder, `${folder}/data`)).rejects.toThrow(
        /has a format that this version can't read/,
      )
    },
  )
})
