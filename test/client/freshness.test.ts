import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { Cutter } from '../browser/cutter.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { connected, untilOnline } from './connected.ts'

test('a client reports since when its node has been disconnected from its leader, and when it is back', async () => {
  const office = await runningNode({ id: 'office' })
  const line = await Cutter.open(Number(new URL(office.url).port))
  const shop = await runningNode({ leader: `http://${line.host}` })
  await expect.poll(() => shop.status().sync.links[0]?.open).toBe(true)
  const client = connected(shop.url)
  await expect.poll(() => client.sync.state.leader).toEqual({ id: 'office', inStep: true })
  const beforeMs = Date.now()
  line.cut()
  await expect
    .poll(() => client.sync.state)
    .toMatchObject({ online: true, leader: { id: 'office', inStep: false } })
  const { sinceMs } = client.sync.state.leader!
  expect(sinceMs).toBeGreaterThanOrEqual(beforeMs)
  line.mend()
  await expect.poll(() => client.sync.state.leader).toEqual({ id: 'office', inStep: true })
  const own = connected(office.url)
  await untilOnline(own)
  expect(own.sync.state.leader).toBeUndefined()
})

test('a client reports the signed-in user and their permissions', async () => {
  const token = 'ada-0123456789abcdef'
  const tokenFile = `${await directory()}/tokens.json`
  const permissions = [{ verbs: ['read'], paths: ['prices/*'] }]
  await writeFile(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'ada', token, rights: permissions }] }),
  )
  const client = connected((await runningNode({ tokenFile })).url, { token })
  await untilOnline(client)
  expect(client.sync.state).toMatchObject({
    principal: 'ada',
    rights: { read: ['prices/*'], write: [], delete: [] },
  })
})
