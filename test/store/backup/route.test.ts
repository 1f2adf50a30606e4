import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { writeBackup } from '../../../src/server/backup/backup.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { directory } from '../../server/directory.ts'

test('a backup stalled by its disk leaves no listeners behind', async () => {
  const store = await LocalStore.open(new MemoryEngine(), machineEnv)
  // Digits that can't be made smaller, so that the disk is waited for again and again.
  const data = (): string => JSON.stringify(randomBytes(200_000).toString('base64'))
  const paths = Array.from({ length: 30 }, (_, i) => `photos/${i}`)
  await store.write(paths.map((path) => ({ path, decide: data })))
  const warnings: Error[] = []
  const note = (warning: Error): void => void warnings.push(warning)
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  const { records } = await writeBackup(join(await directory(), 'backup'), store.backup())
  expect(records).toBeGreaterThan(paths.length)
  expect(warnings).toEqual([])
})
