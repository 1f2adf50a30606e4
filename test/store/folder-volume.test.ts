import { expect, test } from 'vitest'
import { FolderVolume } from '../../src/store/folder-volume.ts'
import { scratchDir } from '../cli/command.ts'
import { renameAsOnWindows } from '../support/windows.ts'

test('on Windows, a file can arrive again while it is being read', async () => {
  renameAsOnWindows()
  const [volume, file] = [new FolderVolume(scratchDir()), 'a'.repeat(64)]
  for (const name of ['first', 'second']) await volume.append(name, 0, new Uint8Array(3))
  await volume.finish('first', file)
  const reader = volume.read(file, 0, 3)
  await reader.next()
  await volume.finish('second', file)
  await reader.return(undefined)
  expect([await volume.size(file), await volume.size('second')]).toEqual([3, undefined])
})
