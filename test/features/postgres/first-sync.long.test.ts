import { expect, test } from 'vitest'
import { lineTo } from '../../client/offline/tablet.ts'
import { answerOf, serverOn, started } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

test('each server of a follower learns of its first sync, though only one runs the links', async () => {
  const line = await lineTo(await started({ memory: true }))
  line.cut()
  const name = newName()
  const start = () => serverOn(postgres.url, { name }, { leader: line.url })
  const servers = [await start(), await start()]
  const ask = () => Promise.all(servers.map((server) => answerOf(server, 'settings')))
  expect(await ask()).toEqual(['503 SKERRY_NOT_SYNCED', '503 SKERRY_NOT_SYNCED'])
  line.heal()
  await expect.poll(ask).toEqual(['404 SKERRY_NOT_FOUND', '404 SKERRY_NOT_FOUND'])
  line.cut()
  expect(await answerOf(await start(), 'settings')).toBe('404 SKERRY_NOT_FOUND')
})
