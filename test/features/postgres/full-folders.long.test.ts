import { expect, test } from 'vitest'
import { connected } from '../../client/connected.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { PATIENT, photo, tokenOf } from '../files/scene.ts'
import { serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

test('each server counts the writes, files and deletes of the other', async () => {
  const tokenFile = await tokenFileOf({
    olga: [{ verbs: ['read', 'write', 'delete'], paths: ['firms/**'] }],
  })
  const options = { tokenFile, quota: { stored: { 'firms/*': { entries: 3, bytes: 10_000 } } } }
  const name = newName()
  const one = await serverOn(postgres.url, { name }, options)
  const two = await serverOn(postgres.url, { name }, options)
  const atOne = connected(one.url, { token: tokenOf('olga') })
  const atTwo = connected(two.url, { token: tokenOf('olga') })
  const full = { code: 'SKERRY_FOLDER_FULL' }

  await atOne.set('firms/x/sites/a', 1)
  await atTwo.set('firms/x/sites/b', 1)
  await atOne.set('firms/x/sites/c', 1)
  for (const node of [one, two])
    await expect
      .poll(() => node.state.text.parts.quota!.folders!.listFull(), PATIENT)
      .toHaveLength(1)
  for (const client of [atOne, atTwo])
    await expect(client.set('firms/x/sites/d', 1)).rejects.toMatchObject(full)

  await atOne.delete('firms/x/sites/*')
  await atTwo.set('firms/x/sites/d', 1)

  const file = await atOne.files.put(photo(20_000).blob)
  await atOne.set('firms/x/sites/photo', { file })
  await expect.poll(() => one.readFile('firms/x/sites/photo', file), PATIENT).toBeDefined()
  await expect(atTwo.set('firms/x/sites/e', 1)).rejects.toMatchObject(full)
  await atOne.delete('firms/x/sites/photo')
  await atTwo.set('firms/x/sites/e', 1)
})
