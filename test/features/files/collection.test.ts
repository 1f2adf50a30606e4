import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { distinctText, flipBits, sortLog } from '../../faults/files.ts'
import { onDisk, photo } from './scene.ts'

test('the collection keeps the file of a damaged entry, and removes the unused files after it', async () => {
  const data = scratchDir()
  const before = await onDisk({ data })
  const files = [await before.putFile(photo(10).blob), await before.putFile(photo(10).blob)]
  // The collection goes in the order of hashes, and must meet the damaged entry first.
  const [kept, unused] = files.toSorted((a, b) => (a.$file < b.$file ? -1 : 1))
  await before.state.set('damaged', { photo: kept, note: distinctText(0) })
  await before.state.set('deleted', { photo: unused })
  await before.close()
  await sortLog(data)
  expect(await flipBits(data, distinctText(0))).toBe(1)

  const node = await onDisk({ data, fileTtlMs: 1000 })
  await expect(node.state.get('damaged')).rejects.toMatchObject({ code: 'SKERRY_ENTRY_DAMAGED' })
  await node.state.delete('deleted')
  await expect.poll(() => readdirSync(`${data}/files`)).toEqual([kept!.$file])
})
