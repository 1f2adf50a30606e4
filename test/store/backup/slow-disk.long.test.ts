import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { writeBackup } from '../../../src/server/backup/backup.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'

test('a backup is whole though its file opens only after its records are compressed', async () => {
  const node = await runningNode({ memory: false, data: await directory() })
  await node.state.set('a', 1)
  const bytes = new Uint8Array(await (await fetch(`${node.url}/_skerry/backup`)).arrayBuffer())
  const [backup, data] = [await directory(), await directory()]
  const { open } = fs
  const slow = vi.spyOn(fs, 'open').mockImplementation(async (path, ...rest) => {
    const rounds = String(path).startsWith(backup) ? 100 : 0
    for (let round = 0; round < rounds; round++) await promisify(gzip)(bytes)
    return open(path, ...rest)
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    slow.mockRestore()
    syncBuiltinESMExports()
  })
  await writeBackup(backup, new Response(bytes).body!)
  await restoreBackup(backup, data)
  const restored = await runningNode({ memory: false, data })
  expect((await restored.state.get('a'))?.data).toBe(1)
})
