import { expect, test } from 'vitest'
import { arrives, hashOfBlob, photo } from '../../features/files/scene.ts'
import { NOWHERE } from './tablet.ts'
import { WITHOUT_FILES, fieldService, settle } from './keep-without-files-scene.ts'

test('an unsent file of a list without files survives a restart, and is sent', async () => {
  const { node, openTab } = await fieldService()
  const first = openTab([WITHOUT_FILES], NOWHERE)
  const file = await first.files.put(photo().blob)
  await first.set('jobs/new', { photo: file })
  await first.close()
  const second = openTab([WITHOUT_FILES], NOWHERE)
  expect(await hashOfBlob(await second.files.get('jobs/new', file))).toBe(file.$file)
  expect(second.sync.state.files.unsent).toBe(1)
  await second.close()
  await settle(openTab([WITHOUT_FILES]))
  await arrives(node, 'jobs/new', file)
})
